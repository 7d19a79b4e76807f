/** A node that rebuilds tokens which it gained in a ring change also bootstraps them again. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { clockAtMs } from '../../../../src/model/version.ts';
import {
  failedReply,
  type ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { planJoin, planLeave } from '../../../../src/server/ring/ring-plan.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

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

/** Requests that only a bootstrap sends: before it unblocks its tokens, and after. */
const isUnblocking = ({ operation, epoch }: ReplicaRequest) =>
  operation === 'read-closed-timestamps' && epoch !== undefined;
const isStreaming = ({ operation, epoch }: ReplicaRequest) =>
  operation === 'list-proposals' && epoch !== undefined;

function delayBootstraps(cluster: SimulatedCluster, fails: typeof isUnblocking): void {
  const untilMs = cluster.time.nowMs + bootstrapDelayMs;
  for (const node of cluster.names) {
    const { replica } = cluster.engine(node).parts;
    const handle = replica.handle.bind(replica);
    replica.handle = (requests, respond) =>
      handle(requests, (index, reply) => {
        const isFailing = fails(requests[index] ?? assert.fail()) && cluster.time.nowMs < untilMs;
        respond(index, isFailing ? failedReply : reply);
      });
  }
}

const isRebuilt = (cluster: SimulatedCluster, node: string) =>
  cluster.engine(node).parts.rebuild?.status().isOver === true;

describe('a rebuild whose bootstrap is delayed', () => {
  it('keeps the keys that it has copied', async () => {
    const cluster = await withRegainedToken();
    delayBootstraps(cluster, isUnblocking);
    await cluster.loseDisk('replica0');
    const { bootstrap } = cluster.engine('replica0').parts;
    const servesReads = () => isRebuilt(cluster, 'replica0') && !bootstrap.hasBlockedTokens;
    await cluster.time.until(servesReads, 60_000, 1);
    cluster.network.isolate('replica1');
    assert.equal(await cluster.get('replica0', key), 'x');
  });

  it('copies keys below the closed timestamp of an unfinished GC round', async () => {
    const cluster = await withRegainedToken();
    const { time } = cluster;
    const closed = clockAtMs(cluster.host('replica2').realtimeMs() - 1_000);
    const { gcThresholds } = cluster.engine('replica2').parts;
    await time.settle(gcThresholds.setClosedTimestamps([key], () => closed));
    delayBootstraps(cluster, isStreaming);
    await cluster.loseDisk('replica0');
    await time.until(() => isRebuilt(cluster, 'replica0'), 60_000, 10);
    const rebuilt = cluster.engine('replica0').parts;
    assert.equal(rebuilt.bootstrap.isBootstrapped(key), false);
    assert.equal(rebuilt.gcThresholds.closedTimestampOf(key), closed);
    cluster.network.isolate('replica1');
    assert.equal(await cluster.get('replica0', key), 'x');
  });

  it('completes only when the cluster can lose another disk', async () => {
    const cluster = await withRegainedToken();
    delayBootstraps(cluster, isUnblocking);
    await cluster.loseDisk('replica0');
    await cluster.time.until(() => isRebuilt(cluster, 'replica0'), 60_000, 10);
    await cluster.loseDisk('replica1');
    await cluster.time.until(() => isRebuilt(cluster, 'replica1'), 120_000, 100);
    assert.equal(await cluster.get('replica1', key, 'QUORUM'), 'x');
  });
});

describe('a node whose bootstrap cannot start', () => {
  /** Writes the key through another node, and returns a count of the requests that replica 0 holds. */
  async function heldAfterPut(cluster: SimulatedCluster): Promise<() => number> {
    const { bootstrap, replica } = cluster.engine('replica0').parts;
    const handle = replica.handle.bind(replica);
    let [received, answered] = [0, 0];
    replica.handle = (requests, respond) => {
      received += requests.length;
      handle(requests, (index, reply) => {
        answered++;
        respond(index, reply);
      });
    };
    await cluster.put('replica1', key, 'y');
    await cluster.time.advance(1_000);
    assert.ok(bootstrap.hasBlockedTokens && received > 0);
    return () => received - answered;
  }

  async function assertRebuildsLastWrite(cluster: SimulatedCluster): Promise<void> {
    await cluster.time.until(() => isRebuilt(cluster, 'replica0'), 120_000, 100);
    assert.equal(cluster.held('replica0', key), 'y');
  }

  it('holds no requests while its ring is unconfirmed', async () => {
    const cluster = await withRegainedToken();
    cluster.kill('replica3');
    await cluster.loseDisk('replica0');
    await cluster.time.advance(3_000);
    const held = await heldAfterPut(cluster);
    assert.equal(held(), 0);
    await cluster.time.settle(cluster.boot('replica3'));
    await assertRebuildsLastWrite(cluster);
  });

  it('holds a request for at most 32 s', async () => {
    const cluster = await withRegainedToken();
    delayBootstraps(cluster, isUnblocking);
    await cluster.loseDisk('replica0');
    await cluster.time.advance(3_000);
    const held = await heldAfterPut(cluster);
    const { bootstrap } = cluster.engine('replica0').parts;
    await cluster.time.advance(29_000);
    const before = held();
    await cluster.time.advance(2_000);
    assert.ok(bootstrap.hasBlockedTokens && held() < before, `${held()} of ${before}`);
    await assertRebuildsLastWrite(cluster);
  });

  it('does not accumulate requests during a long step', async () => {
    const cluster = await withRegainedToken();
    delayBootstraps(cluster, isUnblocking);
    await cluster.loseDisk('replica0');
    cluster.engine('replica0').parts.gcThresholds.begin = () => new Promise(() => undefined);
    await cluster.time.advance(bootstrapDelayMs + 3_000);
    const held = await heldAfterPut(cluster);
    for (let second = 1; second <= 90; second++) await heldAfterPut(cluster);
    // Each put sends two requests, and one put starts every second.
    assert.ok(held() <= 2 * 32, `${held()}`);
  });
});

describe('with four replicas and a lost machine', () => {
  for (const node of ['replica0', 'replica4']) {
    it(`${node} rebuilds, and the lost node leaves`, async () => {
      const cluster = await SimulatedCluster.start({ replicationFactor: 4, isDurable: true });
      const { time } = cluster;
      const keys = [5, 60, 110, 160, 220];
      await time.settle(cluster.join('replica4', 'replica2'));
      await time.settle(cluster.carryOut('replica2', (ring) => planJoin(ring, 'replica4')));
      await time.until(() => cluster.isRingSettled(), 120_000, 100);
      for (const each of keys) await cluster.put('replica2', each, 'x');
      cluster.kill('replica1');
      await cluster.loseDisk(node);
      await time.advance(5_000);
      await time.settle(
        cluster.carryOut('replica2', (ring) => planLeave(ring, 'replica1'), ['replica1']),
      );
      const isDone = () => isRebuilt(cluster, node) && cluster.ring.change === undefined;
      await time.until(isDone, 120_000, 100);
      for (const each of keys) assert.equal(await cluster.get(node, each), 'x');
    });
  }
});
