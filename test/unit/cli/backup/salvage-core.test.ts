import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { salvageKey } from '../../../../src/cli/backup/salvage-core.ts';
import type { ImportedEntry } from '../../../../src/client/transport/responses.ts';
import { clockAtMs, formatVersion } from '../../../../src/model/version.ts';

function put(writeTimeMs: number, expireTimeMs?: number): ImportedEntry {
  const version = formatVersion({ clock: clockAtMs(writeTimeMs), node: 'db1' });
  return { key: 'k', value: { kind: 'text', text: 'v' }, version, writeTimeMs, expireTimeMs };
}

const replica = (entry?: ImportedEntry) => ({
  entry,
  isReplica: true,
  thresholdMs: 100,
  presumedMs: 0,
});
const exported = (entry: ImportedEntry) => ({
  entry,
  isReplica: false,
  thresholdMs: 0,
  presumedMs: 0,
});

describe('salvageKey', () => {
  it('drops a record only below the threshold', () => {
    assert.equal(salvageKey([replica(), exported(put(99))]), 'deleted');
    assert.deepEqual(salvageKey([replica(), exported(put(100))]), put(100));
  });

  it('dates a conditional write by its write time, but orders it by its version', () => {
    const chained = { ...put(150), version: `${put(10).version}!11` };
    assert.equal(salvageKey([replica(), exported(chained)]), chained);
    assert.deepEqual(salvageKey([replica(put(149)), exported(chained)]), put(149));
  });

  it('treats a collected record as purged', () => {
    for (const collected of [put(10, 20), { ...put(10), value: undefined }])
      assert.equal(salvageKey([replica(collected), exported(put(50))]), 'deleted');
    assert.deepEqual(salvageKey([replica(put(10, 100))]), put(10, 100));
  });

  it('keeps a key that only one of two replicas has', () => {
    assert.deepEqual(salvageKey([replica(), replica(put(10))]), put(10));
    const old = { ...replica(), thresholdMs: 0, presumedMs: Number.POSITIVE_INFINITY };
    assert.deepEqual(salvageKey([old, { ...old, entry: put(10) }, exported(put(20))]), put(20));
  });
});
