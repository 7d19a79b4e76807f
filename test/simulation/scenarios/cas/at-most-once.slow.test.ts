/**
 * Schedules that test the proof that a proposal was never chosen (ADR 11). In each, an increment
 * loses its own ballots, and the replicas that it can reach have accepted its proposal.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareVersions } from '../../../../src/model/version.ts';
import type { Proposal } from '../../../../src/server/protocol/paxos-messages.ts';
import { ScriptedLinks } from '../../../support/network/scripted-links.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const key = 7;
const keyBytes = Uint8Array.of(key);
/** `author` coordinates the increment under test. */
const [first, author, third] = ['replica0', 'replica1', 'replica2'];

async function start(flushMs: number) {
  const cluster = await SimulatedCluster.start({
    nodes: 3,
    isDurable: true,
    flushMs: () => flushMs,
  });
  const totals = { made: 0, acknowledged: 0 };
  const increment = async (node: string, by: number) => {
    const change = { kind: 'add', by: BigInt(by) } as const;
    const write = cluster.startWriteIf(node, key, change, { timeoutMs: 5_000 });
    totals.made += by;
    if (await write.catch(() => undefined)) totals.acknowledged += by;
  };
  const until = (check: () => boolean) => cluster.time.until(check, 4_000, 0.25);
  /** Starts a put through `first`. @returns once only that replica has received it. */
  const overtake = async () => {
    const newest = () => cluster.engine(first).parts.storage.newestVersionOf(keyBytes);
    const before = newest();
    void cluster.startWrite(first, key, textValue('0'), 'QUORUM', 5_000);
    await until(() => compareVersions(newest(), before) > 0);
  };
  const assertCounted = async () => {
    const counter = Number(await cluster.get(first, key));
    assert.deepEqual(totals, { made: counter, acknowledged: counter });
  };
  return { cluster, time: cluster.time, increment, until, overtake, assertCounted };
}

describe('an increment is counted once', () => {
  it('if a put overtakes it while one of three replicas is down', async () => {
    const { cluster, time, increment, overtake, assertCounted } = await start(2);
    cluster.kill(third);
    await time.advance(2_000);
    await time.settle(increment(author, 0));
    await time.advance(100);
    await overtake();
    await time.settle(increment(author, 1));
    await assertCounted();
  });

  it('if a blocked write of the same coordinator completes its proposal', async () => {
    const flushMs = 4;
    const { cluster, time, increment, until, overtake, assertCounted } = await start(flushMs);
    await time.settle(increment(author, 0));
    await time.advance(100);

    // The outcome of this increment depends on an unreachable replica, so it keeps preparing.
    cluster.network.cut(author, third);
    await overtake();
    const calls = [increment(author, 0)];
    await time.advance(100);

    // More increments follow until the blocked one proposes one of their records.
    let isTakenOver = false;
    const repeat = async () => {
      while (!isTakenOver) await increment(author, 1);
    };
    calls.push(repeat(), repeat(), repeat());
    let last: Proposal | undefined;
    await until(() => {
      const current = cluster.engine(author).parts.storage.proposalOf(keyBytes) ?? last;
      isTakenOver =
        last !== undefined &&
        last.record.origin?.requestId === current?.record.origin?.requestId &&
        last.ballot.clock !== current?.ballot.clock;
      last = current;
      return isTakenOver;
    });
    await time.advance(flushMs);

    // The replica that stored the record cannot reply, and another increment builds on the record.
    const stallEndMs = time.nowMs + 800;
    cluster.network.delayMs = (from, to) =>
      from === first && to === author ? Math.max(1, stallEndMs - time.nowMs) : 1;
    await time.advance(40);
    await time.settle(increment(first, 1));
    cluster.network.heal();
    await time.settle(Promise.all(calls));
    await assertCounted();
  });

  it('if a replica completes its proposal, restarts, and accepts it again', async () => {
    const flushMs = 2;
    const { cluster, time, increment, until, assertCounted } = await start(flushMs);
    const links = new ScriptedLinks(cluster);
    await time.settle(increment(first, 0));
    await time.advance(2_000);

    // Only the author accepts its proposal.
    links.stallAt(author, 'accept', [first, third]);
    const call = increment(author, 1);
    await until(() => links.isStalled(author, first));

    // `third` preempts the author and completes the proposal, but does not learn that it succeeded.
    links.stall(third, first);
    links.stallAt(third, 'accept', [author]);
    void increment(third, 0);
    await until(() => links.isStalled(third, author));
    links.sendOne(third, first);
    await time.advance(2 * flushMs + 4);
    links.stallAt(author, 'prepare', [first, third]);
    links.resume(author, first, third);
    await until(() => links.isStalled(author, first));
    links.onReply = (from, _to, _reply, deliver) => from === third || deliver();
    links.resume(third, first);
    await until(() => cluster.held(first, key) === '1');

    links.onRequest = () => {};
    cluster.kill(third);
    void cluster.boot(third);
    await until(() => cluster.isUp(third));
    links.intercept(third);
    links.stall(third, first);
    await until(() => cluster.engine(author).parts.links.isLive(third));
    await time.advance(1_200);

    // Before the promise of `third` reaches the author, another increment builds on the record.
    let deliverPromise: (() => void) | undefined;
    links.onReply = (from, to, reply, deliver) => {
      const isPromise = from === author && to === third && reply.outcome === 'prepared';
      if (isPromise && deliverPromise === undefined) deliverPromise = deliver;
      else if (from !== third) deliver();
    };
    links.resume(author, third);
    await until(() => deliverPromise !== undefined);
    links.stall(first, third);
    await time.settle(increment(first, 1));

    // Only `third` accepts the proposal again. The author's next prepare does not reach `first`.
    let isProposed = false;
    links.onRequest = (from, operation) => {
      if (from === author && operation === 'accept' && !isProposed) {
        isProposed = true;
        links.resume(author, first);
      } else if (from === author && operation === 'prepare' && isProposed) {
        links.stall(author, first);
        links.resume(first, third);
      }
    };
    deliverPromise?.();
    await time.advance(1_000);
    assert.ok(isProposed);
    links.onRequest = () => {};
    links.resume(author, first);
    await time.settle(call);
    await assertCounted();
  });
});

describe('an increment that times out after its ballot has lost', () => {
  it('is uncertain, because the next proposer completes it', async () => {
    const { cluster, time, increment } = await start(2);
    await time.settle(increment(author, 0));
    // After its restart, a replica refuses the ballot that the author has cached.
    await time.settle(cluster.stopNode(first));
    await time.settle(cluster.boot(first));
    await time.settle(cluster.stopNode(third));
    await time.advance(100);
    const links = new ScriptedLinks(cluster);
    links.stallAt(author, 'prepare', [first]);
    const write = cluster.writeIf(author, key, { kind: 'add', by: 1n });
    await assert.rejects(write, { mayHaveApplied: true });
    links.onRequest = () => undefined;
    links.resume(author, first);
    await time.settle(increment(first, 10));
    assert.equal(await cluster.get(first, key), '11');
  });
});
