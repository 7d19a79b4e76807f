import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { WatchEvents } from '../../../src/model/range-request.ts';
import { WatchBufferQuota } from '../../../src/server/watch/watch-buffer-quota.ts';
import { Watcher } from '../../../src/server/watch/watcher.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';

/** News of one key, at a position of the same number. */
function newsOf(key: number, number: number, valueBytes = 1): WatchEvents {
  const record = textRecord(versionAt(number), 'x'.repeat(valueBytes));
  const changes = [{ key: numberKey(key), record, expireTimeMs: undefined }];
  return { changes, position: Uint8Array.of(number), isCurrent: false, isRestart: false };
}

describe('Watcher', () => {
  it('hands on the same object to a client that reads fast, so that it is encoded once for all', async () => {
    const watcher = new Watcher(new WatchBufferQuota());
    const news = newsOf(1, 1);
    watcher.tell(news);
    assert.equal(await watcher.next(), news);
  });

  it('keeps the newest of each key for a slow client', async () => {
    const watcher = new Watcher(new WatchBufferQuota());
    for (let number = 1; number <= 100; number++) watcher.tell(newsOf(number % 2, number));
    const news = await watcher.next();
    const versions = news?.changes.map(({ record }) => record?.version);
    assert.deepEqual(versions, [versionAt(99), versionAt(100)]);
    assert.deepEqual(news?.position, Uint8Array.of(100));
  });

  it('keeps nothing for a client that would need too much, and says so', async () => {
    const watcher = new Watcher(new WatchBufferQuota());
    for (let key = 0; key < 20; key++) watcher.tell(newsOf(key, key + 1, 1024 * 1024));
    assert.equal(watcher.isOverrun, true);
  });

  it('says so also to a client that waits for news, which would wait for ever', async () => {
    const watcher = new Watcher(new WatchBufferQuota());
    const next = watcher.next();
    for (let key = 0; key < 20; key++) watcher.tell(newsOf(key, key + 1, 1024 * 1024));
    assert.equal(await next, undefined);
    assert.deepEqual([watcher.isOverrun, watcher.isOver], [true, false]);
  });

  it('forgets what waits when everything is sent anew', async () => {
    const watcher = new Watcher(new WatchBufferQuota());
    watcher.tell(newsOf(1, 1));
    const restart = { ...newsOf(2, 2), isRestart: true };
    watcher.tell(restart);
    assert.equal(await watcher.next(), restart);
  });

  it('ends with the error that sends its client elsewhere, whatever waits', async () => {
    const watcher = new Watcher(new WatchBufferQuota());
    const next = watcher.next();
    watcher.end(new QuorateError('NODE_NOT_READY'));
    await assert.rejects(next, { code: 'NODE_NOT_READY' });
  });

  it('holds no more with a thousand others that read nothing than the node has room for', async () => {
    const bytesMax = 16 * 1024 * 1024;
    const untaken = new WatchBufferQuota(bytesMax);
    const silent = Array.from({ length: 1_000 }, () => new Watcher(untaken));
    // Each takes the first news, which its connection then holds.
    for (const [key, watcher] of silent.entries()) {
      const taken = watcher.next().catch(() => undefined);
      for (let number = 1; number <= 5; number++) {
        watcher.tell(newsOf(10 * key + number, number, 256 * 1024));
        if (number === 1) await taken;
      }
      assert.ok(untaken.bytes <= bytesMax);
    }
    const reader = new Watcher(untaken);
    for (let number = 1; number <= 100; number++) {
      const news = newsOf(1, number, 10_000);
      reader.tell(news);
      assert.equal(await reader.next(), news);
    }
    for (const watcher of [...silent, reader]) watcher.close();
    assert.equal(untaken.bytes, 0);
  });

  it('counts once what many wait for', async () => {
    const untaken = new WatchBufferQuota(16 * 1024 * 1024);
    const watchers = Array.from({ length: 1_000 }, () => new Watcher(untaken));
    const news = newsOf(1, 1, 1024 * 1024);
    for (const watcher of watchers) watcher.tell(news);
    for (const watcher of watchers) assert.equal(await watcher.next(), news);
    for (const watcher of watchers) watcher.close();
    assert.equal(untaken.bytes, 0);
  });
});
