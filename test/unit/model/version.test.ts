import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  clockAtMs,
  clockToMs,
  compareVersions,
  formatVersion,
  newerVersion,
  parseVersion,
} from '../../../src/model/version.ts';
import { reconcile } from '../../../src/model/versioned-value.ts';
import { fc } from '../../support/fast-check.ts';
import { arbitraryRecord, arbitraryVersion, versionAt } from './samples.ts';

const maybeVersion = fc.option(arbitraryVersion, { nil: undefined });
const maybeRecord = fc.option(arbitraryRecord, { nil: undefined });

function compareTexts(left: string, right: string): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

describe('versions', () => {
  it('are ordered by clock, node and number, with undefined first', () => {
    const inOrder = [
      undefined,
      { clock: 0n, node: 'b' },
      { clock: 9n, node: '!' },
      { clock: 9n, node: '!', number: 1 },
      { clock: 9n, node: 'a' },
      { clock: 9n, node: 'a', number: 1 },
      { clock: 9n, node: 'a', number: 300 },
      { clock: 9n, node: 'ab' },
      { clock: 9n, node: 'b' },
      { clock: 10n, node: 'a' },
      { clock: (1n << 63n) + 1n, node: 'a' },
    ];
    for (const [leftAt, left] of inOrder.entries()) {
      for (const [rightAt, right] of inOrder.entries()) {
        assert.equal(compareVersions(left, right), Math.sign(leftAt - rightAt));
      }
    }
  });

  it('keep their order when formatted as text', async () => {
    await fc.assert(
      fc.property(maybeVersion, maybeVersion, (left, right) => {
        const ofTexts = compareTexts(formatVersion(left), formatVersion(right));
        assert.equal(ofTexts, compareVersions(left, right));
      }),
    );
  });

  it('round-trip through text, and malformed text is rejected', async () => {
    await fc.assert(
      fc.property(arbitraryVersion, (version) => {
        assert.deepEqual(parseVersion(formatVersion(version)), version);
      }),
    );
    const root = '0000000000000001-a';
    for (const text of [
      '',
      '1-a',
      `${root}!`,
      `${root}!21`,
      `${root}!01`,
      `${root}!10`,
      `${root}!é`,
    ]) {
      assert.equal(parseVersion(text), undefined, text);
    }
  });

  it('encode their creation time in milliseconds', () => {
    assert.equal(clockToMs(clockAtMs(1_767_225_600_123.9)), 1_767_225_600_123);
    assert.equal(clockToMs(clockAtMs(5) | 0xffffn), 5);
    assert.equal(clockToMs(clockAtMs(2 ** 48 - 1)), 2 ** 48 - 1);
  });

  it('yield the same newer version in either argument order', () => {
    const [older, newer] = [versionAt(1), versionAt(2)];
    assert.equal(newerVersion(older, newer), newer);
    assert.equal(newerVersion(newer, older), newer);
    assert.equal(newerVersion(undefined, older), older);
  });
});

describe('reconcile', () => {
  // Equal versions are equal values, so records are told apart by their version.
  const versionOf = (left: Parameters<typeof reconcile>[0], right: typeof left) =>
    formatVersion(reconcile(left, right)?.version);

  it('is commutative, associative and idempotent', async () => {
    await fc.assert(
      fc.property(maybeRecord, maybeRecord, maybeRecord, (one, two, three) => {
        assert.equal(versionOf(one, two), versionOf(two, one));
        const inOrder = versionOf(reconcile(one, two), three);
        assert.equal(inOrder, versionOf(one, reconcile(two, three)));
        assert.equal(reconcile(one, one), one);
      }),
    );
  });

  it('returns the newer record, whether or not it is a tombstone', async () => {
    await fc.assert(
      fc.property(maybeRecord, maybeRecord, (left, right) => {
        const newer = reconcile(left, right);
        assert.ok(newer === left || newer === right);
        for (const record of [left, right]) {
          assert.ok(compareVersions(newer?.version, record?.version) >= 0);
        }
      }),
    );
  });
});
