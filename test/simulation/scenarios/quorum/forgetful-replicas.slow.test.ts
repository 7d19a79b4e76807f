/** QUORUM gets beside a replica that does not serve the newest write that it has voted for or acknowledged. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ReadResult } from '../../../../src/model/request.ts';
import { allTokens } from '../../../../src/model/token-set.ts';
import { clockAtMs, type Version } from '../../../../src/model/version.ts';
import type { VersionedValue } from '../../../../src/model/versioned-value.ts';
import {
  type ReplicaReply,
  type ReplicaRequest,
  refused,
} from '../../../../src/server/protocol/replica-messages.ts';
import { planLeave } from '../../../../src/server/ring/ring-plan.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const increment = { kind: 'add', by: 1n } as const;

function outcomeOf(read: Promise<ReadResult>): Promise<string> {
  return read.then(
    ({ record }) => (record?.value ? textOf(record.value) : 'absent'),
    () => 'error',
  );
}

/** The record of the `number`th conditional write after a put. */
function successorOf(put: Version, text: string, number: number): VersionedValue {
  const origin = { madeAt: put.clock + 1n, requestId: text, keyAbsentSince: undefined };
  return { version: { ...put, number }, value: textValue(text), origin };
}

/** Makes a replica accept a record for key 7, under a ballot that is `ms` after the record's put. */
function propose(cluster: SimulatedCluster, node: string, record: VersionedValue, ms: number) {
  const ballot = { clock: record.version.clock + clockAtMs(ms), node: 'replica2' };
  const { storage } = cluster.engine(node).parts;
  return cluster.time.settle(storage.propose([{ key: Uint8Array.of(7), ballot, record }]));
}

function split(cluster: SimulatedCluster, left: string, right: string): void {
  cluster.network.cut(left, right);
  cluster.network.cut(right, left);
}

/** Delays the reads and write-backs of gets at a replica. @returns a function that serves them. */
function holdGets(cluster: SimulatedCluster, node: string): () => void {
  const { replica } = cluster.engine(node).parts;
  const handle = replica.handle.bind(replica);
  const held: (() => void)[] = [];
  replica.handle = (requests, ...rest) => {
    const isOfGet = requests.some(({ operation }) => /^(read-v|replicate)/.test(operation));
    if (isOfGet) held.push(() => handle(requests, ...rest));
    else handle(requests, ...rest);
  };
  return () => {
    replica.handle = handle;
    for (const serve of held) serve();
  };
}

describe('a new replica that has accepted a proposal before it copies that proposal', () => {
  it('does not serve the record that the proposal has replaced', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 4, isDurable: true, seed: 1 });
    const { network, time } = cluster;
    // Key 70 is on replica1 to replica3. The other keys make the copy from replica1 take a moment.
    await cluster.put('replica3', 70, '1', 'ALL');
    const { coordinator } = cluster.engine('replica3').parts;
    const put = { level: 'ALL', timeoutMs: 2_000, isExplained: false } as const;
    for (let index = 0; index < 40; index++) {
      const key = Uint8Array.of(70, index);
      await time.settle(coordinator.write({ ...put, key, value: textValue('x') }));
    }
    split(cluster, 'replica1', 'replica2');
    split(cluster, 'replica1', 'replica3');
    await time.advance(6_000);
    assert.ok((await cluster.writeIf('replica3', 70, increment)).isApplied);
    // Only replica2 returns, and holds the increment as a proposal.
    cluster.kill('replica2');
    cluster.kill('replica3');
    await time.advance(500);
    await time.settle(cluster.boot('replica2'));
    await time.advance(2_000);

    // replica0 accepts that proposal for another increment, whose accept to replica1 stalls.
    let stallEndMs = 0;
    const isStalled = (from: string, to: string) => from === 'replica0' && to === 'replica1';
    network.onSend = (from, to, frame) => {
      if (!isStalled(from, to) || frame.kind !== 'requests') return;
      if (frame.requests.some(({ request }) => request.operation === 'accept'))
        stallEndMs ||= time.nowMs + 2_500;
    };
    network.delayMs = (from, to) =>
      isStalled(from, to) ? Math.max(10, stallEndMs - time.nowMs) : 1;
    cluster
      .carryOut('replica0', (ring) => planLeave(ring, 'replica3'), ['replica3'])
      .catch(() => undefined);
    const { ring } = cluster.engine('replica0').parts;
    await time.until(() => ring.current.placeOf(70).next !== undefined);
    cluster.startWriteIf('replica0', 70, increment).catch(() => undefined);

    const gets: Promise<string>[] = [];
    for (let count = 0; count < 1_000; count++) {
      gets.push(outcomeOf(cluster.startRead('replica1', 70, 'QUORUM', 2_000)));
      await time.advance(10);
    }
    const outcomes = new Set(await time.settle(Promise.all(gets)));
    outcomes.delete('error');
    assert.deepEqual([...outcomes], ['2']);
  });
});

describe('a replica that crashes after a commit, with a proposal of that version under a lost ballot', () => {
  const key = Uint8Array.of(7);

  /** replica1 has missed "older", and restarts in doubt about its successor. */
  async function start(isChosen: boolean) {
    const cluster = await SimulatedCluster.start({
      nodes: 3,
      mode: 'NONE',
      isDurable: true,
      seed: 1,
    });
    const { network, time } = cluster;
    const { version } = await cluster.put('replica0', 7, 'put', 'ALL');
    const [older, newer] = [successorOf(version, 'older', 1), successorOf(version, 'newer', 2)];
    const ballotAt = (ms: number) => ({ clock: version.clock + clockAtMs(ms), node: 'replica0' });
    const send = (node: string, request: ReplicaRequest) =>
      time.settle(
        new Promise<ReplicaReply>((resolve) =>
          cluster.engine(node).parts.replica.handle([request], (_index, reply) => resolve(reply)),
        ),
      );
    const accept = (node: string, ms: number, proposal: VersionedValue) =>
      send(node, { operation: 'accept', epoch: 1, key, ballot: ballotAt(ms), proposal });
    await accept('replica1', 1, newer);
    await time.advance(20_000);
    if (isChosen) {
      await cluster.give('replica0', key, newer);
      await send('replica1', { operation: 'replicate', key, record: newer });
    } else await accept('replica2', 10_000, older);
    cluster.kill('replica1');
    network.isolate('replica0');
    split(cluster, 'replica1', 'replica0');
    if (isChosen) split(cluster, 'replica1', 'replica2');
    void cluster.boot('replica1');
    await time.advance(4_000);
    return { cluster, older, send, acceptOlder: () => accept('replica1', 10_000, older) };
  }

  it('does not serve an older proposal that arrives late', async () => {
    const { cluster, older, send, acceptOlder } = await start(true);
    await acceptOlder();
    await send('replica1', { operation: 'replicate', key, record: older });
    await cluster.time.advance(500);
    // Only a proposal on the disk carries the doubt across another crash.
    cluster.kill('replica1');
    void cluster.boot('replica1');
    await cluster.time.advance(4_000);
    const read = await send('replica1', { operation: 'read-version', epoch: 1, key });
    assert.deepEqual(read, refused('not-now'));
  });

  it('completes the older proposal itself if its own was never chosen', async () => {
    const { cluster } = await start(false);
    assert.equal(await cluster.get('replica2', 7), 'older');
  });
});

describe('two replicas in doubt about one proposal, while the third is down', () => {
  it('complete an older proposal that has a higher ballot', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, seed: 1 });
    const key = Uint8Array.of(7);
    const { version } = await cluster.put('replica0', 7, 'put', 'ALL');
    cluster.kill('replica2');
    for (const node of ['replica0', 'replica1']) {
      await propose(cluster, node, successorOf(version, 'newer', 2), 1);
      cluster.engine(node).parts.storage.proposals.doubt(key);
    }
    await propose(cluster, 'replica0', successorOf(version, 'older', 1), 2);
    await cluster.time.advance(40_000);
    assert.equal(await cluster.get('replica1', 7), 'older');
  });
});

describe('a replica in doubt that copies a token in a ring change', () => {
  it('replaces its proposal with an older one only after the doubt has ended', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, seed: 1 });
    const { time } = cluster;
    const key = Uint8Array.of(7);
    const { version } = await cluster.put('replica0', 7, 'put', 'ALL');
    await propose(cluster, 'replica0', successorOf(version, 'newer', 2), 1);
    await propose(cluster, 'replica1', successorOf(version, 'older', 1), 2);
    const { storage, streamer } = cluster.engine('replica0').parts;
    const copy = async () => {
      const promised = await time.settle(streamer.copyProposals('replica1', allTokens, 1));
      return [promised !== undefined, storage.proposalOf(key)?.record.origin?.requestId];
    };
    storage.proposals.doubt(key);
    assert.deepEqual(await copy(), [false, 'newer']);
    storage.proposals.trust(key);
    assert.deepEqual(await copy(), [true, 'older']);
  });
});

describe('a rebuilding replica', () => {
  it('acknowledges a commit only once the record is on its disk', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, seed: 1 });
    const key = Uint8Array.of(7);
    const { version } = await cluster.put('replica0', 7, 'put', 'ALL');
    await cluster.loseDisk('replica1');
    await cluster.time.advance(5_000);
    const { replica } = cluster.engine('replica1').parts;
    const record = successorOf(version, 'committed', 1);
    await propose(cluster, 'replica1', record, 1);
    cluster.disk('replica1').fileSystem.stall();
    const outcomes: string[] = [];
    replica.handle([{ operation: 'replicate', key, record }], (_, { outcome }) =>
      outcomes.push(outcome),
    );
    await cluster.time.advance(500);
    assert.equal(outcomes.length, 0);
    cluster.disk('replica1').fileSystem.resume();
    await cluster.time.advance(500);
    assert.deepEqual(outcomes, ['ok']);
  });
});

describe('a get that writes back a weak write which is older than a completed put', () => {
  /**
   * replica0 has answered the get with "old" when the put of "new" completes without replica1. The weak write
   * then reaches only replica1, whose delayed reply makes the get write it back to the wiped replica0.
   */
  async function outcomeAfter(replyDelayMs: number): Promise<string> {
    const cluster = await SimulatedCluster.start({ nodes: 4, isDurable: true, seed: 1 });
    const { network, time } = cluster;
    const { version } = await cluster.put('replica0', 7, 'old', 'ALL');
    split(cluster, 'replica1', 'replica0');
    split(cluster, 'replica1', 'replica2');
    const [release1, release2] = [holdGets(cluster, 'replica1'), holdGets(cluster, 'replica2')];
    const get = outcomeOf(cluster.startRead('replica3', 7, 'QUORUM', 10_000));
    await time.advance(100);
    await cluster.put('replica0', 7, 'new');
    const weak = { clock: (version.clock + 2n) | 1n, node: 'replica1' };
    await cluster.give('replica1', Uint8Array.of(7), { version: weak, value: textValue('weak') });
    cluster.kill('replica0');
    cluster.wipe('replica0');
    network.heal();
    split(cluster, 'replica1', 'replica2');
    void cluster.boot('replica0');
    await time.advance(replyDelayMs);
    release1();
    await time.advance(100);
    release2();
    return time.settle(get);
  }

  it('does not take the acknowledgement of a rebuilding replica for a read', async () => {
    const outcomes = new Set<string>();
    for (const delayMs of [500, 1_500, 3_000, 6_000]) outcomes.add(await outcomeAfter(delayMs));
    assert.deepEqual([...outcomes], ['new']);
  });
});
