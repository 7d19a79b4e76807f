/** Scripts for the rare paths that too few seeds reach, even with a steered profile. */
import assert from 'node:assert/strict';
import type { RarePath } from '../../../src/base/rare-paths.ts';
import { clockAtMs, versionAfter } from '../../../src/model/version.ts';
import { failedReply } from '../../../src/server/protocol/replica-messages.ts';
import { planLeave } from '../../../src/server/ring/ring-plan.ts';
import { SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';
import { startSharedLock } from '../../support/workloads/shared-lock.ts';
import { takeSnapshots } from './backups.ts';
import { OperatedCluster } from './operated-cluster.ts';

/** Initially replicated on nodes 0, 1 and 2 of the four. */
const key = 7;
const keyBytes = Uint8Array.of(key);

/** Each scenario takes the path that names it, and asserts the result. */
export const rarePathScenarios = {
  'snapshot: disk has too little space': async () => {
    const cluster = new OperatedCluster({ nodes: 3 });
    const { names, time } = cluster;
    await time.settle(Promise.all(names.map((node) => cluster.boot(node))));
    const { fileSystem } = cluster.disk('replica0');
    // The copy alone would fit, but would leave the node too little space for new values.
    fileSystem.spaceLevel = 'nearly-full';
    await assert.rejects(time.settle(takeSnapshots(cluster)), {
      code: 'INVALID_ARGUMENT',
      message: /cannot hold the snapshot.* needs at least 9\d MiB .* 64 MiB are free/,
    });
    await cluster.put('replica0', key, 'still writable', 'ALL');
    fileSystem.spaceLevel = 'ample';
    assert.equal((await time.settle(takeSnapshots(cluster)))?.size, 3);
  },
  'gc: full replica copies a record over a proposal': async () => {
    const cluster = await SimulatedCluster.start({
      nodes: 3,
      isDurable: true,
      tombstoneAgeMs: 5_000,
      gcTiming: { ageMsMin: 5_000, pollMs: 500 },
    });
    const { time } = cluster;
    const { gcParticipant, storage } = cluster.engine('replica0').parts;
    const { version } = await cluster.delete('replica1', key, 'ALL');
    cluster.disk('replica0').fileSystem.spaceLevel = 'reserve-only';
    await time.until(() => gcParticipant.trackedBelow(key) > version.clock, 120_000, 1);
    // As the round opens, the full replica holds a proposal that a put has overtaken on its peers.
    const ballot = { clock: version.clock + 1n, node: 'replica1' };
    const origin = { madeAt: ballot.clock, requestId: 'pending', keyAbsentSince: undefined };
    const record = { version: versionAfter(version), value: textValue('pending'), origin };
    const newer = [{ key: keyBytes, record: newRecord(cluster, 'newer') }];
    await time.settle(
      Promise.all([
        storage.propose([{ key: keyBytes, ballot, record }]),
        ...['replica1', 'replica2'].map((node) =>
          cluster.engine(node).parts.storage.applyBatch(newer),
        ),
      ]),
    );
    await time.until(() => cluster.gcThresholdOf('replica0', key) > version.clock, 60_000, 100);
    assert.equal(cluster.held('replica0', key), 'newer');
    assert.equal(storage.proposalOf(keyBytes), undefined);
  },

  'lock: undelivered grant is revoked': async () => {
    const { cluster, time, first, at, holdWithForwardedWaiter } = await startSharedLock();
    const { lease, waiting } = await holdWithForwardedWaiter();
    cluster.network.onSend = (from, to, frame) => {
      if (frame.kind !== 'replies') return;
      if (frame.replies.some(({ reply }) => reply.outcome === 'lock' && reply.grant)) {
        cluster.network.cut(from, to);
      }
    };
    // The waiter gets the lock long before the lost grant would expire.
    const [grant] = await time.settle(Promise.all([waiting, at(first).release(lease)]), 3_000);
    assert.ok(grant?.acquired);
  },

  'rebuild: skips a lost source': async () => {
    const cluster = await SimulatedCluster.start({
      nodes: 5,
      replicationFactor: 5,
      isDurable: true,
    });
    await cluster.put('replica0', key, 'x', 'ALL');
    cluster.kill('replica1');
    await cluster.loseDisk('replica3');
    await cluster.time.settle(
      cluster.carryOut('replica0', (ring) => planLeave(ring, 'replica1'), ['replica1']),
    );
    await assertRebuilds(cluster, 'x');
  },

  'rebuild: waits for bootstrap': async () => {
    const cluster = await startWithMovedKey();
    // A bootstrap needs the closed timestamps. Withhold them until the rebuild is due.
    const untilMs = cluster.time.nowMs + 40_000;
    for (const node of cluster.names) {
      const { replica } = cluster.engine(node).parts;
      const handle = replica.handle.bind(replica);
      replica.handle = (requests, respond) =>
        handle(requests, (index, reply) => {
          const isWithheld = requests[index]?.operation === 'read-closed-timestamps';
          respond(index, isWithheld && cluster.time.nowMs < untilMs ? failedReply : reply);
        });
    }
    await cluster.loseDisk('replica3');
    await assertRebuilds(cluster, 'x');
  },

  'ring: stalled bootstrap refuses a request': async () => {
    const cluster = await startWithMovedKey();
    // The wiped node cannot confirm its ring while a peer is down.
    cluster.kill('replica0');
    await cluster.loseDisk('replica3');
    await cluster.time.advance(3_000);
    await cluster.put('replica1', key, 'y');
    await cluster.time.advance(1_000);
    assert.equal(cluster.held('replica3', key), undefined);
    await cluster.time.settle(cluster.boot('replica0'));
    await assertRebuilds(cluster, 'y');
  },

  'ring: handoff sends a record': async () => {
    const cluster = await SimulatedCluster.start({ mode: 'NONE', isDurable: true });
    const { time } = cluster;
    await moveKey(cluster);
    await time.until(
      () => cluster.engine('replica3').parts.bootstrap.isBootstrapped(key),
      60_000,
      1,
    );
    // A write reaches only the outgoing replica, after its successor has streamed the token.
    await cluster.give('replica0', keyBytes, newRecord(cluster, 'x'));
    await time.until(() => cluster.isRingSettled(), 60_000, 100);
    assert.equal(cluster.held('replica0', key), undefined);
    assert.equal(await cluster.get('replica1', key), 'x');
  },
} satisfies Partial<Record<RarePath, () => Promise<void>>>;

function newRecord(cluster: SimulatedCluster, text: string) {
  const clock = clockAtMs(cluster.host('replica1').realtimeMs());
  return { version: { clock, node: 'replica1' }, value: textValue(text) };
}

/** Starts a ring change in which node 3 replaces node 0 as a replica of the key. */
function moveKey(cluster: SimulatedCluster): Promise<void> {
  const owners = cluster.ring.owners.map((owner, token) =>
    token >= key && owner === 'replica0' ? 'replica1' : owner,
  );
  return cluster.time.settle(cluster.changeRing('replica1', () => owners));
}

/** Node 3 gains the key in a ring change, so it must bootstrap the key again if it loses its disk. */
async function startWithMovedKey(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ mode: 'NONE', isDurable: true });
  await cluster.put('replica1', key, 'x', 'ALL');
  await moveKey(cluster);
  await cluster.time.until(() => cluster.isRingSettled(), 60_000, 100);
  return cluster;
}

/** Waits until node 3 has rebuilt, and checks its copy of the key. */
async function assertRebuilds(cluster: SimulatedCluster, text: string): Promise<void> {
  const { rebuild } = cluster.engine('replica3').parts;
  await cluster.time.until(() => rebuild?.status().isOver === true, 120_000, 100);
  assert.equal(cluster.held('replica3', key), text);
}
