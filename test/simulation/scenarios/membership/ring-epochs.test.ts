import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { tokenCount } from '../../../../src/model/partitioner.ts';
import { evenOwners } from '../../../../src/model/ring.ts';
import { abortChange, advanceChange } from '../../../../src/server/ring/ring-change.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

/** Key 7 is on replicas 0, 1 and 2, and goes to 3, 4 and 0. */
const turned = evenOwners(['replica3', 'replica4', 'replica0', 'replica1', 'replica2']);

const start = () => SimulatedCluster.start({ nodes: 5, isDurable: true });

/** Makes all tokens joint at once. */
async function makeJoint(cluster: SimulatedCluster): Promise<void> {
  await cluster.changeRing('replica1', () => turned);
  const { ringChanges } = cluster.engine('replica1').parts;
  await ringChanges.decide((ring) => advanceChange(ring, tokenCount, () => false));
}

describe('a request that encounters a newer ring epoch', () => {
  it('reads from the current replicas of the key', async () => {
    const cluster = await start();
    await cluster.put('replica0', 7, 'one');
    // The requests are in flight during the change and arrive after the new ring.
    cluster.network.delayMs = (from) => (from === 'replica4' ? 150 : 1);
    const read = cluster.startRead('replica4', 7, 'QUORUM', 2_000);
    const [{ record, explanation }] = await cluster.time.settle(
      Promise.all([read, makeJoint(cluster)]),
    );
    assert.ok(record?.value !== undefined);
    assert.equal(explanation?.ringEpoch, 3);
    assert.equal(explanation.replicas.length, 5);
  });

  it('retries a started write with the same version', async () => {
    const cluster = await start();
    await cluster.put('replica4', 7, 'one');
    const { time, network } = cluster;
    const questionsAtMs = time.nowMs;
    // Delay only the stores, which are sent a few milliseconds after the version queries.
    network.delayMs = (from) => (from === 'replica4' && time.nowMs > questionsAtMs ? 150 : 1);
    const wrote = cluster.startWrite('replica4', 7, textValue('two'), 'QUORUM', 2_000);
    await time.advance(10);
    const [{ version, explanation }] = await time.settle(Promise.all([wrote, makeJoint(cluster)]));
    assert.equal(explanation?.ringEpoch, 3);
    await time.advance(300);
    for (const node of cluster.names) {
      const held = cluster.engine(node).parts.storage.versionOf(Uint8Array.of(7));
      assert.deepEqual(held, version, node);
    }
  });

  it('applies a conditional write once, regardless of earlier promises', async () => {
    const cluster = await start();
    const add = { kind: 'add', by: 1n } as const;
    for (let count = 0; count < 3; count++) await cluster.writeIf('replica4', 7, add);
    await cluster.time.settle(makeJoint(cluster));
    const { isApplied } = await cluster.writeIf('replica4', 7, add);
    assert.ok(isApplied);
    await cluster.time.settle(cluster.engine('replica2').parts.ringChanges.decide(abortChange));
    await cluster.writeIf('replica4', 7, add);
    assert.equal(await cluster.get('replica2', 7), '5');
  });
});
