import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatVersion } from '../../../src/model/version.ts';
import { problemsOf } from './check-history.ts';
import { callsOf } from './known-calls.ts';

/** Expands `v3` to the third version of a chain, and `v3.1` to the last but one member of its batch. */
function versionOf(name: string): string {
  if (name === '') return '';
  const [number = 0, laterCount] = name.slice(1).split('.').map(Number);
  return formatVersion({ clock: 1n, node: 'a', number, ...(laterCount && { laterCount }) });
}

function isRight(...lines: string[]): boolean {
  const calls = callsOf(lines.join('\n')).map(({ version, expectedVersion, ...call }) => ({
    ...call,
    version: versionOf(version),
    ...(expectedVersion !== undefined && { expectedVersion: versionOf(expectedVersion) }),
  }));
  return problemsOf(calls).length === 0;
}

describe('a counter with arbitrary steps', () => {
  const five = 'a 0-1 add 5 step=5 v1';

  it('may return to an earlier sum', () => {
    assert.ok(isRight(five, 'b 2-3 add 0 step=-5 v2', 'c 4-5 add 5 step=5 v3', 'd 6-7 get 5 v3'));
  });

  it('neither loses nor repeats an increment', () => {
    assert.ok(!isRight(five, 'b 2-3 add 2 step=2 v2'));
    assert.ok(!isRight(five, 'b 2-3 add 9 step=2 v3'));
  });

  it('has one write and one sum per version', () => {
    assert.ok(!isRight(five, 'b 0-1 add 5 step=5 v1'));
    assert.ok(!isRight(five, 'b 2-3 get 6 v1'));
  });

  it('includes an uncertain increment at most once, and only after it started', () => {
    const lost = 'b 2-? add nothing step=-3';
    assert.ok(isRight(five, lost, 'c 4-5 get 5 v1', 'c 6-7 get 2 v2'));
    assert.ok(!isRight(five, lost, 'c 4-5 get 2 v2', 'c 6-7 get -1 v3'));
    assert.ok(!isRight(five, lost, 'c 4-5 get 8 v2'));
    assert.ok(!isRight(five, 'c 4-5 get 2 v2', 'b 6-? add nothing step=-3'));
    assert.ok(!isRight(five, 'b 2-3 add nothing step=-3 failed', 'c 4-5 get 2 v2'));
  });

  it('gives each member of a batch its exact sum, whatever else is uncertain', () => {
    const others = ['x 0-? add nothing step=50', 'y 0-? add nothing step=-50'];
    const last = 'b 0-1 add 2 step=-3 v1';
    assert.ok(isRight(...others, 'a 0-1 add 5 step=5 v1.1', last));
    assert.ok(!isRight(...others, 'a 0-1 add 1 step=5 v1.1', last));
    assert.ok(isRight(...others, 'a 0-1 add 5 step=5 v1.2', 'b 0-1 add 52 step=-3 v1'));
  });
});

describe('a counter with a TTL', () => {
  const five = 'a 0-1 add 5 step=5 v1 expires=2000';

  it('starts again from zero only once it has expired', () => {
    assert.ok(isRight(five, 'b 1900-1901 add 2 step=2 v2 expires=3900'));
    assert.ok(!isRight(five, 'b 100-101 add 2 step=2 v2 expires=2100'));
    assert.ok(!isRight(five, 'b 3000-3001 add 7 step=2 v2 expires=2000'));
  });

  it('keeps its expiry time when it is incremented', () => {
    assert.ok(isRight(five, 'b 100-101 add 7 step=2 v2 expires=2000'));
    assert.ok(!isRight(five, 'b 100-101 add 7 step=2 v2 expires=2100'));
  });

  it('reads as absent only once it has expired', () => {
    assert.ok(isRight(five, 'b 1900-1901 get nothing v1'));
    assert.ok(!isRight(five, 'b 100-101 get nothing v1'));
    assert.ok(!isRight(five, 'b 100-101 get nothing v2'));
    assert.ok(!isRight(five, 'b 3000-3001 get 5 v1 expires=2000'));
  });
});

describe('compare-and-set on a counter', () => {
  const five = 'a 0-1 add 5 step=5 v1';

  it('replaces the sum of the expected version only', () => {
    assert.ok(isRight(five, 'b 2-3 put 40 if=v1 v2', 'c 4-5 add 42 step=2 v3'));
    assert.ok(!isRight(five, 'b 2-3 put 40 if=v1 v2', 'c 4-5 add 7 step=2 v3'));
    assert.ok(!isRight(five, 'c 2-3 add 7 step=2 v2', 'b 4-5 put 40 if=v1 v3'));
  });

  it('takes effect directly after the expected version if its outcome is uncertain', () => {
    const lost = 'b 2-? put 40 if=v1';
    assert.ok(isRight(five, lost, 'c 4-5 add 42 step=2 v3'));
    assert.ok(!isRight(five, lost, 'c 4-5 add 7 step=2 v2', 'c 6-7 get 40 v3'));
  });

  it('fails only if the version differs', () => {
    assert.ok(!isRight(five, 'b 2-3 get 5 if=v1 v1'));
  });

  it('never matches an intermediate version', () => {
    const batch = ['a 0-1 add 5 step=5 v1.1', 'x 0-? add nothing step=2'];
    assert.ok(isRight(...batch, 'b 2-3 get 7 if=v1.1 v1'));
    assert.ok(!isRight(...batch, 'b 2-3 put 40 if=v1.1 v2'));
    assert.ok(!isRight(...batch, 'b 2-? put 40 if=v1.1', 'c 4-5 get 40 v2'));
  });
});
