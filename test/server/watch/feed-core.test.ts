import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import type { Version } from '../../../src/model/version.ts';
import { FeedCore, type Reading } from '../../../src/server/watch/feed-core.ts';
import { versionAt } from '../../model/samples.ts';

const [v1, v2, v3] = [versionAt(1), versionAt(2), versionAt(3)];
const waitMs = 20;

describe('FeedCore', () => {
  let core: FeedCore;
  let nowMs: number;
  let watcher: number;

  beforeEach(() => {
    core = new FeedCore(() => [{ nodes: ['a', 'b', 'c'], required: 2 }]);
    nowMs = 0;
    watcher = core.join();
  });

  const hear = (node: string, version: Version, generation = core.generation) =>
    core.hear(node, { mapKey: 'k', version }, generation, nowMs);
  const take = () => core.take(10, nowMs, waitMs);
  const takeOne = (): Reading => {
    const [reading] = take();
    assert.ok(reading !== undefined, 'there is a key to read');
    return reading;
  };
  const settle = (reading: Reading, version: Version, isPresent = true) =>
    core.settle(reading, { version, isPresent }, nowMs);

  it('fetches the value as soon as a majority reports the same version', () => {
    hear('a', v1);
    assert.deepEqual(take(), []);
    hear('b', v1);
    const reading = takeOne();
    assert.deepEqual([reading.isAgreed, reading.holders], [true, ['a', 'b']]);
    assert.deepEqual(settle(reading, v1), { after: 0, upTo: watcher });
    hear('c', v1);
    assert.deepEqual(take(), [], 'the third report triggers no read');
  });

  it('reads at QUORUM, after a delay, a key that only one replica reported', () => {
    hear('a', v1);
    hear('b', v2);
    nowMs = waitMs;
    assert.deepEqual([takeOne().isAgreed, core.isSettled('a')], [false, false]);
  });

  it('keeps a key pending until a read finds the reported version', () => {
    hear('a', v2);
    nowMs = waitMs;
    assert.deepEqual(settle(takeOne(), v1), { after: 0, upTo: watcher });
    assert.deepEqual([take(), core.isSettled('a')], [[], false]);
    nowMs += 100;
    settle(takeOne(), v2);
    assert.equal(core.isSettled('a'), true);
  });

  it('tracks the position of the oldest pending change of a replica', () => {
    const [first, second] = [1, 2].map((number) => ({ memory: 1n, number }));
    const hearFrom = (mapKey: string, version: Version, since = first) =>
      core.hear('a', { mapKey, version, since }, core.generation, nowMs);
    hearFrom('k', v1);
    hearFrom('other', v1, second);
    assert.equal(core.settledUpTo('a'), first);
    hearFrom('k', v2, second);
    assert.equal(core.settledUpTo('a'), second, 'a watch that resumes here sees the newer version');
    nowMs = waitMs;
    for (const reading of take()) settle(reading, v2);
    assert.equal(core.settledUpTo('a'), undefined);
  });

  it('emits no duplicate or older version', () => {
    hear('a', v2);
    hear('b', v2);
    settle(takeOne(), v2);
    hear('c', v1);
    assert.deepEqual(take(), []);
    core.want('expiry', 'k', nowMs);
    assert.equal(settle(takeOne(), v2), undefined);
  });

  it('emits an expiry once, although the version is unchanged', () => {
    hear('a', v1);
    hear('b', v1);
    settle(takeOne(), v1);
    for (const expected of [{ after: 0, upTo: watcher }, undefined]) {
      core.want('expiry', 'k', nowMs);
      assert.deepEqual(settle(takeOne(), v1, false), expected);
    }
  });

  it('reads again for a watcher that joined meanwhile, since it may know something newer', () => {
    hear('a', v1);
    hear('b', v1);
    const reading = takeOne();
    const newcomer = core.join();
    assert.deepEqual(settle(reading, v1), { after: 0, upTo: watcher });
    assert.deepEqual(settle(takeOne(), v1), { after: watcher, upTo: newcomer });
    assert.equal(core.isIdle, true);
  });

  it('does not rely on reports requested before a watcher joined', () => {
    const { generation } = core;
    core.join();
    hear('a', v1, generation);
    hear('b', v1);
    assert.equal(takeOne().isAgreed, false);
  });

  it('rereads keys that a listing omits or reports with an older version', () => {
    for (const version of [v1, v3]) {
      hear('a', version);
      hear('b', version);
      settle(takeOne(), version);
    }
    core.reportListed('c', { mapKey: 'k', version: v2 }, core.generation, nowMs);
    assert.equal(settle(takeOne(), v3), undefined);
    core.reportMissing('c', new Set(), nowMs);
    assert.deepEqual(settle(takeOne(), v3, false), { after: 0, upTo: watcher });
    core.reportMissing('c', new Set(), nowMs);
    assert.deepEqual(take(), [], 'it is known to be gone');
  });
});
