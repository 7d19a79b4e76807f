import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { knownRingOf } from '../../../../src/client/routing/routes.ts';
import { summarizeHealth } from '../../../../src/server/status/health-summary.ts';
import { ringActions } from '../../../../src/wire/cluster-proto.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { statusOf } from '../../../support/simulated-connection.ts';

const keys: readonly number[] = Array.from({ length: 16 }, (_, index) => index * 16);

async function label(cluster: SimulatedCluster, layout: string): Promise<void> {
  const zones = [...layout].map((zone, index) => `replica${index}=${zone}`).join();
  const request = {
    action: ringActions.zone,
    node: '',
    replaced: '',
    first: 0,
    last: 0,
    without: '',
    zones,
  };
  const send = async (planId: string): Promise<{ readonly planId: string }> =>
    handlersOf(cluster, 'replica0').changeRing({ ...request, planId }, { timeoutMs: 2_000 });
  await cluster.time.settle(send((await send('')).planId));
  await cluster.time.until(() => cluster.isRingSettled() && cluster.owesNothing(), 120_000, 200);
  await cluster.time.advance(2_000);
}

describe('labelling a running cluster', () => {
  it('moves the data so that a zone with half of the nodes may fail', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    for (const key of keys) await cluster.put('replica0', key, `v${key}`);
    assert.equal((await statusOf(cluster, 'replica1')).toleratesZoneFailure, undefined);
    await label(cluster, 'abca');
    const status = await statusOf(cluster, 'replica1');
    assert.equal(summarizeHealth(status).effect, 'any one zone may fail');
    assert.deepEqual(knownRingOf(status)?.heldRanges(), cluster.ring.heldRanges());
    cluster.kill('replica0');
    cluster.kill('replica3');
    await cluster.time.advance(5_000);
    for (const key of keys) {
      assert.equal(await cluster.get('replica1', key), `v${key}`);
      await cluster.put('replica2', key, 'new');
    }
    assert.equal((await statusOf(cluster, 'replica1')).toleratesZoneFailure, false);
  });
});
