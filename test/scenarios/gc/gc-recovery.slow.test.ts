import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { evenOwners } from '../../../src/model/ring.ts';
import type { GcRequest } from '../../../src/server/protocol/gc-messages.ts';
import { SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';

/** Replicated on replica0 (the leader of its GC rounds), replica1 and replica2. */
const token = 7;
const replicas = ['replica0', 'replica1', 'replica2'];

const create = { kind: 'write', condition: { kind: 'absent' }, value: textValue('a') } as const;

/** Starts a cluster in which a round for the token is due. */
async function startWithTombstone(
  nodes: number,
  tombstoneAgeMs: number,
): Promise<SimulatedCluster> {
  const onOutdated = (node: string) => assert.fail(`${node} disagrees about the outcome`);
  const cluster = await SimulatedCluster.start({
    nodes,
    isDurable: true,
    tombstoneAgeMs,
    onOutdated,
  });
  cluster.network.delayMs = (_from, to) => (to === 'replica2' ? 20 : 10);
  await cluster.delete('replica0', token);
  cluster.time.skip(tombstoneAgeMs + 30_000);
  return cluster;
}

/** Cuts the power of all nodes some time after the leader has closed the token's timestamp. */
async function crashInRound(nodes: number, delayMs: number): Promise<SimulatedCluster> {
  const cluster = await startWithTombstone(nodes, 1_000);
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

describe('a GC round whose replicas change their order', () => {
  it('has one outcome if its leader is then isolated at its own vote', async (test) => {
    // Scans are a minute apart, so that the new leader starts no round of its own meanwhile.
    const cluster = await startWithTombstone(3, 600_000);
    const { time, network } = cluster;
    const copy = test.mock.method(cluster.engine('replica1').parts.streamer, 'want', () => false);
    await time.until(() => copy.mock.callCount() > 0, 120_000, 5);
    const rotated = evenOwners(['replica1', 'replica2', 'replica0']);
    await time.settle(cluster.changeRing('replica1', () => rotated));
    await time.until(() => cluster.isRingSettled(), 60_000, 100);
    const { gcParticipant } = cluster.engine('replica0').parts;
    const handle = gcParticipant.handle.bind(gcParticipant);
    const votes = test.mock.method(gcParticipant, 'handle', (request: GcRequest) => {
      if (request.operation === 'gc-commit') network.isolate('replica0');
      return handle(request);
    });
    copy.mock.restore();
    await time.advance(15_000);
    assert.ok((await cluster.writeIf('replica1', token, create)).isApplied);
    votes.mock.restore();
    network.heal();
    await time.advance(15_000);
    for (const node of replicas) assert.equal(await cluster.get(node, token, 'ALL'), 'a');
    await cluster.delete('replica0', token);
    time.skip(630_000);
    await time.until(() => cluster.gcThresholdOf('replica0', token) > 0n, 120_000, 100);
  });
});
