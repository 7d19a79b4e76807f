/** A node that rebuilds tokens which it gained in a ring change also bootstraps them again. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { failedReply } from '../../src/server/protocol/replica-messages.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

const key = 7;
/** Longer than a rebuild waits before it streams. */
const bootstrapDelayMs = 40_000;

/** Replica 0 loses the key's token and regains it. Only replicas 0 and 1 then store the key. */
async function withRegainedToken(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ mode: 'NONE', isDurable: true });
  const { network, time } = cluster;
  const { owners } = cluster.ring;
  const without = owners.map((owner, token) =>
    token >= key && owner === 'replica0' ? 'replica1' : owner,
  );
  for (const next of [without, owners]) {
    await time.settle(cluster.changeRing('replica1', () => next));
    await time.until(() => cluster.isRingSettled(), 120_000, 100);
  }
  assert.ok(cluster.ring.placeOf(key).enteredAt['replica0']);
  network.isolate('replica2');
  await time.advance(3_000);
  await cluster.put('replica3', key, 'x');
  await time.advance(3_000);
  network.heal();
  await time.advance(3_000);
  assert.equal(cluster.held('replica2', key), undefined);
  return cluster;
}

/** Fails the requests that a bootstrap needs before it unblocks its tokens, for a while. */
function delayBootstraps(cluster: SimulatedCluster): void {
  const untilMs = cluster.time.nowMs + bootstrapDelayMs;
  for (const node of cluster.names) {
    const { replica } = cluster.engine(node).parts;
    const handle = replica.handle.bind(replica);
    replica.handle = (requests, respond) =>
      handle(requests, (index, reply) => {
        const isNeeded = requests[index]?.operation === 'read-closed-timestamps';
        respond(index, isNeeded && cluster.time.nowMs < untilMs ? failedReply : reply);
      });
  }
}

async function loseDisk(cluster: SimulatedCluster, node: string): Promise<void> {
  cluster.kill(node);
  cluster.wipe(node);
  await cluster.time.settle(cluster.boot(node));
}

const isRebuilt = (cluster: SimulatedCluster, node: string) =>
  cluster.engine(node).parts.rebuild?.status().isOver === true;

describe('a rebuild whose bootstrap is delayed', () => {
  it('keeps the keys that it has copied', async () => {
    const cluster = await withRegainedToken();
    delayBootstraps(cluster);
    await loseDisk(cluster, 'replica0');
    const { bootstrap } = cluster.engine('replica0').parts;
    const servesReads = () => isRebuilt(cluster, 'replica0') && !bootstrap.hasBlockedTokens;
    await cluster.time.until(servesReads, 60_000, 1);
    cluster.network.isolate('replica1');
    assert.equal(await cluster.get('replica0', key), 'x');
  });

  it('completes only when the cluster can lose another disk', async () => {
    const cluster = await withRegainedToken();
    delayBootstraps(cluster);
    await loseDisk(cluster, 'replica0');
    await cluster.time.until(() => isRebuilt(cluster, 'replica0'), 60_000, 10);
    await loseDisk(cluster, 'replica1');
    await cluster.time.until(() => isRebuilt(cluster, 'replica1'), 120_000, 100);
    assert.equal(await cluster.get('replica1', key, 'QUORUM'), 'x');
  });
});
