import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { evenOwners } from '../../../../src/model/ring.ts';
import type { GcRequest } from '../../../../src/server/protocol/gc-messages.ts';
import { planJoin } from '../../../../src/server/ring/ring-plan.ts';
import { sampleOf } from '../../../support/long-suite.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
  textValue,
} from '../../../support/simulated-cluster.ts';

/** Replicated on replica0 (the leader of its GC rounds), replica1 and replica2. */
const token = 7;
const replicas = ['replica0', 'replica1', 'replica2'];

const create = { kind: 'write', condition: { kind: 'absent' }, value: textValue('a') } as const;

/** Starts a cluster in which a round for the token is due. */
async function startWithTombstone(options: SimulatedClusterOptions): Promise<SimulatedCluster> {
  const { tombstoneAgeMs = 1_000 } = options;
  const onOutdated = (node: string) => assert.fail(`${node} disagrees about the outcome`);
  const cluster = await SimulatedCluster.start({
    ...options,
    isDurable: true,
    tombstoneAgeMs,
    onOutdated,
  });
  cluster.network.delayMs = (_from, to) => (to === 'replica2' ? 20 : 10);
  await cluster.delete('replica0', token);
  cluster.time.skip(tombstoneAgeMs + 30_000);
  return cluster;
}

/** Injects a fault once, as the leader begins to vote for a commit. */
function atLeaderVote(
  test: TestContext,
  cluster: SimulatedCluster,
  inject: () => void,
  leader = 'replica0',
) {
  const { gcParticipant } = cluster.engine(leader).parts;
  const handle = gcParticipant.handle.bind(gcParticipant);
  let hasVoted = false;
  test.mock.method(gcParticipant, 'handle', (request: GcRequest) => {
    if (request.operation === 'gc-commit' && !hasVoted) inject();
    hasVoted ||= request.operation === 'gc-commit';
    return handle(request);
  });
  return () => hasVoted;
}

/** Cuts the power of all nodes some time after the leader has closed the token's timestamp. */
async function crashInRound(nodes: number, delayMs: number): Promise<SimulatedCluster> {
  const cluster = await startWithTombstone({ nodes });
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
  for (const [nodes, absent] of sampleOf([
    [3, 'replica0'],
    [3, 'replica1'],
    [3, 'replica2'],
    [4, 'replica3'],
  ] as const)) {
    it(`is resolved by ${nodes - 1} nodes while ${absent} stays down`, async () => {
      const outcomes = new Set<boolean>();
      for (const delayMs of [10, 40, 85, 95, 105, 115, 125]) {
        const cluster = await crashInRound(nodes, delayMs);
        const survivors = cluster.names.filter((node) => node !== absent);
        for (const node of survivors) void cluster.boot(node);
        await cluster.time.advance(5_000);
        const [coordinator = ''] = survivors;
        const hasCommitted = () => cluster.gcThresholdOf(coordinator, token) > 0n;
        // If the first round after the restart fails too, the leader retries 5 s later.
        if (!replicas.includes(absent)) await cluster.time.until(hasCommitted, 5_000, 100);
        const result = await cluster.writeIf(coordinator, token, create);
        assert.ok(result.isApplied, `crash after ${delayMs} ms`);
        outcomes.add(hasCommitted());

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
    const cluster = await startWithTombstone({ nodes: 3, tombstoneAgeMs: 600_000 });
    const { time, network } = cluster;
    const copy = test.mock.method(cluster.engine('replica1').parts.streamer, 'want', () => false);
    await time.until(() => copy.mock.callCount() > 0, 120_000, 5);
    const rotated = evenOwners(['replica1', 'replica2', 'replica0']);
    await time.settle(cluster.changeRing('replica1', () => rotated));
    await time.until(() => cluster.isRingSettled(), 60_000, 100);
    atLeaderVote(test, cluster, () => network.isolate('replica0'));
    copy.mock.restore();
    await time.advance(15_000);
    assert.ok((await cluster.writeIf('replica1', token, create)).isApplied);
    network.heal();
    await time.advance(15_000);
    for (const node of replicas) assert.equal(await cluster.get(node, token, 'ALL'), 'a');
    await cluster.delete('replica0', token);
    time.skip(630_000);
    await time.until(() => cluster.gcThresholdOf('replica0', token) > 0n, 120_000, 100);
  });
});

async function rebuild(cluster: SimulatedCluster, node: string): Promise<void> {
  await cluster.loseDisk(node);
  await cluster.time.until(
    () => cluster.engine(node).parts.rebuild?.status().isOver === true,
    60_000,
    100,
  );
}

/** Rebuilds replica2 while the other two cannot reach each other. */
async function rebuildWhileUndecided(cluster: SimulatedCluster): Promise<void> {
  cluster.kill('replica2');
  cluster.network.heal();
  cluster.network.cut('replica0', 'replica1');
  cluster.network.cut('replica1', 'replica0');
  await rebuild(cluster, 'replica2');
}

describe('a GC round in which a replica loses its disk after the close', () => {
  it('commits on the rebuilt replica too, if the others decide only afterwards', async (test) => {
    const cluster = await startWithTombstone({ nodes: 3 });
    const { time, network } = cluster;
    await time.until(
      atLeaderVote(test, cluster, () => network.isolate('replica0')),
      60_000,
      5,
    );
    await rebuildWhileUndecided(cluster);
    await time.advance(2_000);
    const isClosed = (node: string) =>
      cluster.engine(node).parts.gcThresholds.isRoundPending(token);
    assert.deepEqual(replicas.map(isClosed), [true, true, true]);
    network.heal();
    await time.advance(5_000);
    for (const node of replicas) assert.ok(cluster.gcThresholdOf(node, token) > 0n);
    assert.ok((await cluster.writeIf('replica2', token, create)).isApplied);
    for (const node of replicas) assert.equal(await cluster.get(node, token, 'ALL'), 'a');
  });

  for (const [replicationFactor, lost] of [
    [2, 'replica0'],
    [2, 'replica1'],
    [3, 'replica0'],
    [3, 'replica1'],
  ] as const) {
    it(`lets creates resume with ${replicationFactor} replicas and without the votes of ${lost}`, async (test) => {
      const cluster = await startWithTombstone({
        nodes: 3,
        replicationFactor,
        tombstoneAgeMs: 600_000,
      });
      const { time, network } = cluster;
      await time.until(
        atLeaderVote(test, cluster, () => network.isolate('replica0')),
        120_000,
        5,
      );
      cluster.kill(lost);
      network.heal();
      await rebuild(cluster, lost);
      await time.advance(2_000);
      assert.ok((await cluster.writeIf('replica2', token, create)).isApplied);
      for (const node of replicas) assert.equal(await cluster.get(node, token, 'ALL'), 'a');
    });
  }

  for (const second of ['replica0', 'replica1']) {
    it(`is replaced by a new round if ${second} loses its vote too, and a disk is full`, async (test) => {
      const cluster = await startWithTombstone({ nodes: 3, tombstoneAgeMs: 600_000 });
      const { time, network } = cluster;
      await time.until(
        atLeaderVote(test, cluster, () => network.isolate('replica0')),
        120_000,
        5,
      );
      await rebuildWhileUndecided(cluster);
      cluster.kill(second);
      network.heal();
      await rebuild(cluster, second);
      cluster.disk('replica2').fileSystem.spaceLevel = 'reserve-only';
      await time.until(() => cluster.gcThresholdOf('replica2', token) > 0n, 25_000, 100);
    });
  }

  it('lets creates resume if two replicas lose their votes while a create is in doubt', async (test) => {
    const cluster = await startWithTombstone({ nodes: 3, tombstoneAgeMs: 600_000 });
    const { time, network } = cluster;
    network.delayMs = () => 10;
    const isInterrupted = atLeaderVote(test, cluster, () => network.isolate('replica0'));
    const { coordinator, gcParticipant } = cluster.engine('replica1').parts;
    const request = {
      level: 'QUORUM',
      timeoutMs: 2_000,
      isExplained: false,
      change: create,
    } as const;
    await time.until(() => gcParticipant.trackedBelow(token) > 0n, 120_000, 1);
    for (let index = 0; !isInterrupted(); index++) {
      coordinator
        .writeIf({ ...request, key: Uint8Array.of(token, index >> 8, index) })
        .catch(() => undefined);
      await time.advance(7);
    }
    await rebuildWhileUndecided(cluster);
    const { gcThresholds, storage } = cluster.engine('replica2').parts;
    assert.ok(gcThresholds.isRoundPending(token) && storage.proposals.doubtedCount > 0);
    cluster.kill('replica0');
    network.heal();
    await rebuild(cluster, 'replica0');
    await time.advance(60_000);
    assert.equal(storage.proposals.doubtedCount, 0);
    assert.ok((await cluster.writeIf('replica2', token, create)).isApplied);
  });

  it('does not let an old hint bring a purged key back through the rebuilding replica', async (test) => {
    const cluster = await SimulatedCluster.start({
      nodes: 4,
      isDurable: true,
      tombstoneAgeMs: 1_000,
    });
    await assertOldHintIsRefused(test, cluster, token, 'replica2');
  });

  it('refuses that hint also if a founder rebuilds from its first ring after the cluster has grown', async (test) => {
    const cluster = await SimulatedCluster.start({
      nodes: 3,
      isDurable: true,
      tombstoneAgeMs: 1_000,
    });
    const { time } = cluster;
    for (const node of ['replica3', 'replica4']) {
      await time.settle(cluster.join(node, 'replica0'));
      await time.settle(cluster.carryOut('replica0', (ring) => planJoin(ring, node)));
      await time.until(() => cluster.isRingSettled(), 120_000, 100);
    }
    const key = cluster.ring.places.findIndex(
      ({ replicas: [leader, ...others] }) => leader === 'replica3' && others.includes('replica4'),
    );
    const { replicas: owners, enteredAt } = cluster.ring.placeOf(key);
    const founder = owners.find((node) => !enteredAt[node]) ?? assert.fail();
    await assertOldHintIsRefused(test, cluster, key, founder);
  });
});

/** Another node has an old hint for `lost`, which loses its disk as a round purges the key's tombstone. */
async function assertOldHintIsRefused(
  test: TestContext,
  cluster: SimulatedCluster,
  key: number,
  lost: string,
): Promise<void> {
  const { time } = cluster;
  const owners = cluster.ring.preferenceList(key);
  const holder = cluster.names.find((node) => !owners.includes(node)) ?? assert.fail();
  cluster.network.delayMs = () => 2;
  await time.settle(cluster.stopNode(lost));
  await cluster.put(holder, key, 'old');
  await time.until(() => cluster.hints(holder, lost) === 1, 5_000, 100);
  await time.settle(cluster.stopNode(holder));
  await time.settle(cluster.boot(lost));
  await time.advance(2_000);
  await cluster.delete(lost, key, 'ALL');
  time.skip(31_000);
  await time.until(
    atLeaderVote(test, cluster, () => undefined, owners[0]),
    60_000,
    1,
  );
  await time.advance(2);
  for (const node of cluster.names) if (cluster.isUp(node)) cluster.kill(node);
  cluster.wipe(lost);
  await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  await time.until(() => cluster.hints(holder, lost) === 0, 90_000, 100);
  await time.advance(40_000);
  assert.ok(cluster.gcThresholdOf(lost, key) > 0n);
  for (const node of owners) assert.equal(cluster.held(node, key), undefined);
}

it('a rebuilding replica accepts hints before it copies, if no GC round is undecided', async () => {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
  const { time } = cluster;
  await cluster.loseDisk('replica2');
  await time.advance(5_000);
  cluster.network.isolate('replica2');
  await cluster.put('replica0', token, 'missed');
  await time.until(() => cluster.hints('replica0', 'replica2') === 1, 5_000, 100);
  cluster.network.heal();
  await time.until(() => cluster.hints('replica0', 'replica2') === 0, 15_000, 100);
  assert.equal(cluster.engine('replica2').parts.rebuild?.status().isOver, false);
});
