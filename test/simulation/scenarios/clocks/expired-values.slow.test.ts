import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { consistencyLevels } from '../../../../src/model/consistency-level.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

/** Key 7 is replicated on nodes 0, 1 and 2 of the four. */
const holders = ['replica0', 'replica1', 'replica2'] as const;
const key = Uint8Array.of(7);
const text = 'x'.repeat(500);

const start = () => SimulatedCluster.start({ mode: 'BOTH', isDurable: true });

/** How many bytes of the value each replica holds. */
const heldBytes = (cluster: SimulatedCluster) =>
  holders.map((node) => cluster.engine(node).parts.storage.get(key)?.value?.bytes.length);

describe('an expired value', () => {
  it('stays on disk while a request may still return it, and is dropped soon after', async () => {
    const cluster = await start();
    await cluster.putFor(60_000, 'replica3', 7, text, 'ALL');
    await cluster.time.advance(59_000);
    assert.equal(await cluster.get('replica3', 7), text);
    await cluster.time.advance(31_000);
    assert.deepEqual(heldBytes(cluster), [500, 500, 500]);
    await cluster.time.advance(90_000);
    assert.deepEqual(heldBytes(cluster), [0, 0, 0]);
    for (const level of consistencyLevels) {
      const { record, expireTimeMs, explanation } = await cluster.read('replica3', 7, level);
      assert.equal(record?.value, undefined);
      assert.ok(expireTimeMs !== undefined);
      assert.equal(explanation?.writeBacks, 0);
    }
  });

  it('can be dropped without affecting read repair, hints or write-back', async () => {
    const cluster = await start();
    const { version } = await cluster.putFor(1_000, 'replica3', 7, text, 'ALL');
    const full = cluster.engine('replica0').parts.storage.get(key);
    await cluster.time.advance(40_000);
    const { storage } = cluster.engine('replica0').parts;
    await cluster.time.settle(storage.dropValues([{ key, version }]));
    assert.equal((await cluster.read('replica3', 7, 'ALL')).explanation?.repairsStarted, 0);
    // A replica that missed the write receives the emptied record. A hint does not restore a
    // dropped value.
    assert.ok(full !== undefined);
    await cluster.time.settle(cluster.engine('replica1').parts.storage.remove([{ key, version }]));
    const replicate = { operation: 'replicate', key, record: full } as const;
    cluster.engine('replica3').parts.backlog.hints.keep('replica0', key, replicate.record);
    await cluster.read('replica0', 7, 'ALL');
    await cluster.time.until(() => cluster.owesNothing());
    assert.deepEqual(cluster.engine('replica1').parts.storage.versionOf(key), version);
    assert.deepEqual(storage.get(key)?.value?.bytes.length, 0);
  });

  it('stays absent even if all clocks are set back', async () => {
    const cluster = await start();
    await cluster.putFor(1_000, 'replica3', 7, text, 'ALL');
    await cluster.time.until(() => heldBytes(cluster).join() === '0,0,0', 200_000, 500);
    for (const node of cluster.names) cluster.host(node).skewMs = -3_600_000;
    await cluster.time.advance(5_000);
    assert.equal(await cluster.get('replica3', 7), undefined);
  });

  it('can be replaced by version, and counts as absent for a create or increment', async () => {
    const cluster = await start();
    const putOld = async () => {
      const { version } = await cluster.putFor(1_000, 'replica3', 7, text, 'ALL');
      await cluster.time.until(() => heldBytes(cluster).join() === '0,0,0', 200_000, 500);
      return version;
    };
    const version = await putOld();
    const value = textValue('new');
    const condition = { kind: 'version', version } as const;
    const replaced = await cluster.writeIf('replica0', 7, { kind: 'write', condition, value });
    assert.ok(replaced.isApplied);
    await putOld();
    const absent = { kind: 'absent' } as const;
    const created = await cluster.writeIf('replica1', 7, {
      kind: 'write',
      condition: absent,
      value,
    });
    assert.ok(created.isApplied);
    await putOld();
    const added = await cluster.writeIf('replica2', 7, { kind: 'add', by: 5n });
    assert.equal(added.isApplied && added.record.value && textOf(added.record.value), '5');
  });
});
