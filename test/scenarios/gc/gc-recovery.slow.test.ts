import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';

/** Replicated on replica0 (the leader of its GC rounds), replica1 and replica2. */
const token = 7;
const replicas = ['replica0', 'replica1', 'replica2'];

/** Cuts the power of all nodes some time after the leader has closed the token's timestamp. */
async function crashInRound(nodes: number, delayMs: number): Promise<SimulatedCluster> {
  const onOutdated = (node: string) => assert.fail(`${node} disagrees about the outcome`);
  const cluster = await SimulatedCluster.start({
    nodes,
    isDurable: true,
    tombstoneAgeMs: 1_000,
    onOutdated,
  });
  cluster.network.delayMs = (_from, to) => (to === 'replica2' ? 20 : 10);
  await cluster.delete('replica0', token);
  cluster.time.skip(31_000);
  await cluster.time.until(
    () => cluster.engine('replica0').parts.gcThresholds.closedTimestampOf(token) > 0n,
    60_000,
    5,
  );
  await cluster.time.advance(delayMs);
  for (const node of cluster.names) cluster.kill(node);
  return cluster;
}

describe('a GC round that a power cut interrupts', () => {
  for (const [nodes, absent] of [
    [3, 'replica0'],
    [3, 'replica1'],
    [3, 'replica2'],
    [4, 'replica3'],
  ] as const) {
    it(`is resolved by ${nodes - 1} nodes while ${absent} stays down`, async () => {
      const outcomes = new Set<boolean>();
      for (const delayMs of [10, 40, 85, 95, 105, 115, 125]) {
        const cluster = await crashInRound(nodes, delayMs);
        const survivors = cluster.names.filter((node) => node !== absent);
        for (const node of survivors) void cluster.boot(node);
        await cluster.time.advance(5_000);
        const [coordinator = ''] = survivors;
        const create = {
          kind: 'write',
          condition: { kind: 'absent' },
          value: textValue('a'),
        } as const;
        const result = await cluster.writeIf(coordinator, token, create);
        assert.ok(result.isApplied, `crash after ${delayMs} ms`);
        outcomes.add(cluster.gcThresholdOf(coordinator, token) > 0n);

        void cluster.boot(absent);
        await cluster.time.advance(5_000);
        assert.equal(await cluster.get(absent, token, 'ALL'), 'a');
        // The round that follows an abort may be committing just now.
        const thresholds = () =>
          new Set(replicas.map((node) => cluster.gcThresholdOf(node, token)));
        if (thresholds().size > 1) await cluster.time.advance(200);
        assert.equal(thresholds().size, 1);
      }
      // Some rounds commit and some abort. If all replicas are up, a new round follows an abort.
      assert.deepEqual([...outcomes].sort(), absent === 'replica3' ? [true] : [false, true]);
    });
  }
});
