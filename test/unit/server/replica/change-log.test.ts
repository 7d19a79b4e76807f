import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ChangeLog } from '../../../../src/server/replica/change-log.ts';

describe('ChangeLog', () => {
  it('keeps the newest 131,072 entries with their exact versions', () => {
    const log = new ChangeLog();
    const versionOf = (entry: number) => ({
      clock: 2n ** 63n + BigInt(entry),
      node: `node${entry % 5}`,
      ...(entry % 3 === 1 && { number: entry }),
    });
    for (let entry = 0; entry < 140_000; entry++) log.append(`key${entry}`, versionOf(entry));
    assert.deepEqual([log.first, log.next], [140_000 - 131_072, 140_000]);
    for (const entry of [log.first, 131_071, 131_072, 131_073, 131_074, 139_999]) {
      assert.deepEqual(
        [log.mapKeyAt(entry), log.versionAt(entry)],
        [`key${entry}`, versionOf(entry)],
      );
    }
  });

  it('keeps at most 32 MiB of keys, and has its full capacity again after a clear', () => {
    const log = new ChangeLog();
    const key = 'k'.repeat(1_024);
    for (const next of [40_000, 80_000]) {
      while (log.next < next) log.append(key, { clock: 1n, node: 'a' });
      assert.equal(log.first, next - 32_768);
      log.clear();
      assert.equal(log.first, next);
    }
  });
});

it('keeps fewer bytes of keys on a node with little memory', () => {
  const log = new ChangeLog(0, 512 * 1024 * 1024);
  for (let count = 0; count < 10_000; count++)
    log.append('k'.repeat(1_024), { clock: 1n, node: 'a' });
  assert.equal(log.next - log.first, 8 * 1_024);
});
