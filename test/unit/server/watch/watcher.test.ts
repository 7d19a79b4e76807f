import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { WatchEvents } from '../../../../src/model/range-request.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SendPacer } from '../../../../src/server/watch/send-pacer.ts';
import { WatchBufferQuota } from '../../../../src/server/watch/watch-buffer-quota.ts';
import { Watcher } from '../../../../src/server/watch/watcher.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';

/** An event for one key, with `number` as its position. */
function eventsOf(key: number, number: number, valueBytes = 1): WatchEvents {
  const record = textRecord(versionAt(number), 'x'.repeat(valueBytes));
  const changes = [{ key: numberKey(key), record, expireTimeMs: undefined }];
  return { changes, position: Uint8Array.of(number), isCurrent: false, isRestart: false };
}

/** Sends one change for each of many different keys. */
function tellSmallChanges(watcher: Watcher, from: number, to: number): void {
  const events = eventsOf(0, 1);
  for (let number = from; number < to; number++) {
    const key = Buffer.from(String(number));
    watcher.tell({ ...events, changes: events.changes.map((change) => ({ ...change, key })) });
  }
}

const pacer = new SendPacer(new SystemClock(), Number.POSITIVE_INFINITY);
const newWatcher = (quota = new WatchBufferQuota()) => new Watcher(quota, pacer);

describe('Watcher', () => {
  it('passes the shared batch to a fast client, so that it is encoded once', async () => {
    const watcher = newWatcher();
    const batch = eventsOf(1, 1);
    watcher.tell(batch);
    assert.equal(await watcher.next(), batch);
  });

  it('keeps only the newest change of each key for a slow client', async () => {
    const watcher = newWatcher();
    for (let number = 1; number <= 100; number++) watcher.tell(eventsOf(number % 2, number));
    const batch = await watcher.next();
    const versions = batch?.changes.map(({ record }) => record?.version);
    assert.deepEqual(versions, [versionAt(99), versionAt(100)]);
    assert.deepEqual(batch?.position, Uint8Array.of(100));
  });

  it('drops the buffer and reports an overflow when a client is too slow', async () => {
    const watcher = newWatcher();
    for (let key = 0; key < 20; key++) watcher.tell(eventsOf(key, key + 1, 1024 * 1024));
    assert.equal(watcher.isOverrun, true);
  });

  it('counts the objects of small changes towards its limit', () => {
    const watcher = newWatcher();
    tellSmallChanges(watcher, 0, 5_000);
    assert.equal(watcher.isOverrun, false);
    // Each needs over 600 bytes of heap.
    tellSmallChanges(watcher, 5_000, 14_000);
    assert.equal(watcher.isOverrun, true);
  });

  it('may resume after an overflow only if its client knew that it had caught up', async () => {
    for (const isTaken of [true, false]) {
      const watcher = Object.assign(newWatcher(), { isCurrent: true });
      watcher.tell({ ...eventsOf(0, 1), isCurrent: true });
      if (isTaken) await watcher.next();
      tellSmallChanges(watcher, 0, 14_000);
      assert.deepEqual([watcher.isOverrun, watcher.canResume], [true, isTaken]);
    }
  });

  it('charges the node quota once for the objects that the watchers of a range share', () => {
    const chargedBytes = (size: number) => {
      const quota = new WatchBufferQuota();
      tellSmallChanges(Object.assign(newWatcher(quota), { siblings: { size } }), 0, 1_000);
      return quota.bytes;
    };
    assert.ok(chargedBytes(1) > 600_000);
    assert.ok(chargedBytes(100) < 100_000);
  });

  it('wakes a waiting client on overflow', async () => {
    const watcher = newWatcher();
    const next = watcher.next();
    for (let key = 0; key < 20; key++) watcher.tell(eventsOf(key, key + 1, 1024 * 1024));
    assert.equal(await next, undefined);
    assert.deepEqual([watcher.isOverrun, watcher.isOver], [true, false]);
  });

  it('discards buffered events on a restart', async () => {
    const watcher = newWatcher();
    watcher.tell(eventsOf(1, 1));
    const restart = { ...eventsOf(2, 2), isRestart: true };
    watcher.tell(restart);
    assert.equal(await watcher.next(), restart);
  });

  it('wakes every caller that waits for the buffer to drain', async () => {
    const watcher = newWatcher();
    watcher.tell(eventsOf(1, 1));
    let woken = 0;
    for (const taken of [watcher.taken(), watcher.taken()]) void taken.then(() => woken++);
    await watcher.next();
    assert.equal(woken, 2);
  });

  it('throws the closing error even if events are buffered', async () => {
    const watcher = newWatcher();
    const next = watcher.next();
    watcher.end(new QuorateError('NODE_NOT_READY'));
    await assert.rejects(next, { code: 'NODE_NOT_READY' });
  });

  it('stays within the node quota with a thousand stalled clients', async () => {
    const bytesMax = 16 * 1024 * 1024;
    const untaken = new WatchBufferQuota(bytesMax);
    const silent = Array.from({ length: 1_000 }, () => newWatcher(untaken));
    // Each client takes its first batch, which its connection then retains.
    for (const [key, watcher] of silent.entries()) {
      const taken = watcher.next().catch(() => undefined);
      for (let number = 1; number <= 5; number++) {
        watcher.tell(eventsOf(10 * key + number, number, 256 * 1024));
        if (number === 1) await taken;
      }
      assert.ok(untaken.bytes <= bytesMax);
    }
    const reader = newWatcher(untaken);
    for (let number = 1; number <= 100; number++) {
      const batch = eventsOf(1, number, 10_000);
      reader.tell(batch);
      assert.equal(await reader.next(), batch);
    }
    for (const watcher of [...silent, reader]) watcher.close();
    assert.equal(untaken.bytes, 0);
  });

  it('counts a shared batch once', async () => {
    const untaken = new WatchBufferQuota(16 * 1024 * 1024);
    const watchers = Array.from({ length: 1_000 }, () => newWatcher(untaken));
    const batch = eventsOf(1, 1, 1024 * 1024);
    for (const watcher of watchers) watcher.tell(batch);
    for (const watcher of watchers) assert.equal(await watcher.next(), batch);
    for (const watcher of watchers) watcher.close();
    assert.equal(untaken.bytes, 0);
  });
});
