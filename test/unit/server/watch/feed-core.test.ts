import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import type { Version } from '../../../../src/model/version.ts';
import type { Clock } from '../../../../src/runtime/clock.ts';
import { type Audience, FeedCore, type Reading } from '../../../../src/server/watch/feed-core.ts';
import { KnownKeys } from '../../../../src/server/watch/known-keys.ts';
import { versionAt } from '../../model/samples.ts';

const [v1, v2, v3] = [versionAt(1), versionAt(2), versionAt(3)];
const waitMs = 100;
const startMs = 60_000;
const place = { runId: 1n, number: 0 };

describe('FeedCore', () => {
  let core: FeedCore;
  let known: KnownKeys;
  let nowMs: number;

  beforeEach(() => {
    nowMs = 0;
    const clock = { monotonicMs: () => nowMs, realtimeMs: () => startMs + nowMs };
    known = new KnownKeys(clock as Clock);
    core = new FeedCore(() => [{ nodes: ['a', 'b', 'c'], required: 2 }], known);
    core.join();
  });

  const hear = (node: string, version: Version, generation = core.generation) =>
    core.hear('k', { node, version, generation, since: place }, nowMs);
  const take = () => core.take(10, nowMs);
  const takeOne = (): Reading => {
    const [reading] = take();
    assert.ok(reading !== undefined, 'there is a key to read');
    return reading;
  };
  const generations = ({ after, upTo, others }: Audience) => [
    ...Array.from({ length: upTo - after }, (_, index) => after + 1 + index),
    ...others,
  ];
  /** @returns the generations of the watchers that are notified. */
  const settle = (reading: Reading, version: Version, isPresent = true, absentSinceMs = startMs) =>
    generations(core.settle(reading, { version, isPresent, absentSinceMs }, nowMs));
  const write = (version: Version, isPresent = true) => {
    hear('a', version);
    hear('b', version);
    return settle(takeOne(), version, isPresent);
  };

  it('fetches the value as soon as a majority reports the same version', () => {
    hear('a', v1);
    assert.deepEqual(take(), []);
    hear('b', v1);
    const reading = takeOne();
    assert.deepEqual([reading.isAgreed, reading.holders], [true, ['a', 'b']]);
    assert.deepEqual(settle(reading, v1), [1]);
    hear('c', v1);
    assert.deepEqual(take(), [], 'the third report triggers no read');
  });

  it('reads at QUORUM, after a delay, a key that only one replica reported', () => {
    hear('a', v1);
    hear('b', v2);
    nowMs = waitMs;
    assert.deepEqual([takeOne().isAgreed, core.reportsOf('a')], [false, 1]);
  });

  it('keeps a key pending until a read finds the reported version', () => {
    hear('a', v2);
    hear('b', v1);
    nowMs = waitMs;
    assert.deepEqual(settle(takeOne(), v1), [1]);
    assert.deepEqual([take(), core.reportsOf('a'), core.reportsOf('b')], [[], 1, 0]);
    nowMs += waitMs;
    settle(takeOne(), v2);
    assert.equal(core.isIdle, true);
  });

  it('stops waiting for a version that its only holder has lost', () => {
    hear('a', v2);
    core.dropReports('a');
    assert.deepEqual([core.isIdle, core.bytes], [true, 0]);
  });

  it('tracks the position of the oldest pending change of a replica', () => {
    const [first, second] = [1, 2].map((number) => ({ runId: 1n, number }));
    const hearFrom = (mapKey: string, version: Version, since = first) =>
      core.hear(mapKey, { node: 'a', version, since, generation: 1 }, nowMs);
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
    write(v2);
    hear('c', v1);
    assert.equal(core.isIdle, true);
    for (const version of [v2, v1]) {
      core.want('expiry', 'k', nowMs);
      assert.deepEqual(settle(takeOne(), version), []);
    }
  });

  it('emits an expiry once, although the version is unchanged', () => {
    write(v1);
    for (const expected of [[1], []]) {
      core.want('expiry', 'k', nowMs);
      assert.deepEqual(settle(takeOne(), v1, false), expected);
    }
  });

  it('reads again for a watcher that joined meanwhile, because that watcher may have seen a newer version', () => {
    hear('a', v1);
    hear('b', v1);
    const reading = takeOne();
    core.join();
    assert.deepEqual(settle(reading, v1), [1]);
    assert.equal(core.isWanted('newcomers', 'k'), true);
    assert.deepEqual(settle(takeOne(), v1), [2]);
    assert.equal(core.isIdle, true);
  });

  it('does not rely on reports requested before a watcher joined', () => {
    core.join();
    hear('a', v1, 1);
    hear('b', v1);
    assert.equal(takeOne().isAgreed, false);
  });

  it('sends an unchanged key only to watchers that request it and are missing it', () => {
    write(v1);
    core.join();
    for (const watcher of [1, core.join()]) core.want(watcher, 'k', nowMs);
    assert.deepEqual(settle(takeOne(), v1), [3]);
    assert.equal(core.wantsOf(3), 0);
  });

  it('does not satisfy a request with a read that started earlier', () => {
    core.want('sync', 'k', nowMs);
    const reading = takeOne();
    core.want('sync', 'k', nowMs);
    settle(reading, v1);
    assert.equal(core.wantsOf('sync'), 1);
    core.retry(takeOne(), nowMs);
    nowMs += waitMs;
    settle(takeOne(), v1);
    assert.deepEqual([core.wantsOf('sync'), core.isIdle], [0, true]);
  });

  it('repeats a deletion only for watchers that may have seen the key alive elsewhere', () => {
    assert.deepEqual(write(v1, false), [1]);
    core.join();
    assert.deepEqual(write(v3, false), [2]);
  });

  it('ignores an old deletion of an unknown key that one replica is catching up on', () => {
    hear('c', v1);
    nowMs = waitMs;
    assert.deepEqual(settle(takeOne(), v1, false, startMs - 1_000), []);
  });

  it('reads a listed key again unless the feed knows that version', () => {
    write(v2);
    const watcher = core.join();
    assert.equal(core.checkListed(watcher, 'k', v2, nowMs), true);
    assert.equal(core.checkListed(1, 'k', v2, nowMs), false, 'the first watcher has it');
    assert.equal(core.isIdle, true);
    // The page may have waited for a slow client while the key was deleted and forgotten.
    assert.equal(core.checkListed(watcher, 'forgotten', v1, nowMs), false);
    assert.deepEqual(settle(takeOne(), v2, false, 0), [watcher]);
  });

  it('rereads live keys whose version a synchronization does not confirm', () => {
    write(v2);
    core.beginSync(nowMs);
    assert.deepEqual([core.confirm('k', v1), [...core.unconfirmed()]], [false, ['k']]);
    assert.deepEqual([core.confirm('k', v2), [...core.unconfirmed()]], [true, []]);
  });

  it('repeats a read that was running when a synchronization began', () => {
    hear('a', v1);
    hear('b', v1);
    const reading = takeOne();
    core.beginSync(nowMs);
    settle(reading, v1);
    assert.deepEqual(settle(takeOne(), v2, false), [1]);
  });

  it('returns the memory of deleted keys within a minute', () => {
    write(v1);
    write(v2, false);
    nowMs = 30_000;
    known.age();
    assert.ok(core.bytes > 0);
    nowMs = 60_000;
    known.age();
    assert.equal(core.bytes, 0);
  });
});
