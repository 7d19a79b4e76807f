import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { defaultHintLimits } from '../../../../src/server/hinted-handoff/hint-store.ts';
import { openDisk } from '../../../../src/server/node/disk.ts';
import { MemoryDirectory } from '../../../../src/server/node/memory-directory.ts';
import { contextOf, ringOf } from '../../../support/cluster/node-context.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';

const clusterId = 'c1'.repeat(16);
const clock = new SystemClock();

const open = (directory: MemoryDirectory) =>
  openDisk(contextOf(clock), directory.open(clock), {
    limits: defaultHintLimits,
    firstRing: ringOf('a', 'b', 'c'),
    onFailure: (reason) => assert.fail(String(reason)),
  });

describe('an in-memory disk', () => {
  it('reports kind memory and no data ID unless its data survives a restart', async () => {
    const lost = await open(new MemoryDirectory(clusterId));
    assert.deepEqual([lost.kind, lost.ownData.origin.id], ['memory', '']);
    assert.equal(lost.clockCeiling, undefined, 'an earlier run may have made any version');
    const dataId = 'd1'.repeat(16);
    const lasting = await open(new MemoryDirectory(clusterId, dataId));
    assert.deepEqual([lasting.kind, lasting.ownData.origin.id], ['durable', dataId]);
    assert.equal(lasting.clockCeiling, 1n);
  });

  it('preserves records, hints and marks across a restart', async () => {
    const directory = new MemoryDirectory(clusterId, 'd1'.repeat(16));
    const [key, record] = [numberKey(7), textRecord(versionAt(1))];
    const first = await open(directory);
    await first.storage.applyBatch([{ key, record }]);
    first.backlog.hints.keep('b', key, record);
    await first.backlog.dirty.mark('c', TokenSet.of([9]));
    await first.close(true);
    const second = await open(directory);
    assert.deepEqual(second.storage.versionOf(key), record.version);
    assert.equal(second.backlog.hints.hintCount('b'), 1);
    assert.deepEqual(second.backlog.dirty.of('c').tokens(), [9]);
    assert.equal(second.ownData.clusterId, clusterId);
  });
});
