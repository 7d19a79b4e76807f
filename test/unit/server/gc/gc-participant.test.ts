import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { formatHex } from '../../../../src/base/bytes.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { clockAtMs, type Version } from '../../../../src/model/version.ts';
import { GcParticipant } from '../../../../src/server/gc/gc-participant.ts';
import { gcTimingDefault } from '../../../../src/server/gc/gc-timing.ts';
import type { GcRequest } from '../../../../src/server/protocol/gc-messages.ts';
import { GcThresholds, noThresholds } from '../../../../src/server/protocol/gc-thresholds.ts';
import type { ReplicaReply } from '../../../../src/server/protocol/replica-messages.ts';
import { Intents } from '../../../../src/server/storage/records/intents.ts';
import { NewestClock } from '../../../../src/server/storage/records/newest-clock.ts';
import { GcThresholdStore } from '../../../../src/server/storage/state/gc-threshold-store.ts';
import { GcVotes } from '../../../../src/server/storage/state/gc-votes.ts';
import { collectRange } from '../../../../src/server/storage/tables/tables.ts';
import { contextOf, noBootstrap, ringOf } from '../../../support/cluster/node-context.ts';
import { PowerCutTables } from '../../../support/disk/power-cut-tables.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { versionAt } from '../../model/samples.ts';

const none = new Uint8Array();
const none9 = Uint8Array.of(9);

/** Node replica0 of four holds token 7, and not 70. */
describe('GcParticipant', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let disk: PowerCutTables;
  let gcThresholds: GcThresholdStore;
  let gcVotes: GcVotes;
  let isLeaseRunning: boolean;
  let member: GcParticipant;
  let status: { servesReads: boolean; takesWrites: boolean };
  let isClear: boolean;
  let doubted: Uint8Array[];
  let compared: number;
  let raised: number;
  let startMs: number;
  /** Each node's response to a request to leave a round; `undefined` if it is unreachable. */
  let peerThresholds: Map<string, GcThresholds | undefined>;
  let asked: string[];
  let versions: Map<number, Version>;
  let copies: string[];

  const restart = (isDurable = true, node = 'replica0') => {
    gcThresholds = new GcThresholdStore(disk.tables);
    gcVotes = new GcVotes(disk.tables);
    member = new GcParticipant({
      ...contextOf(clock, ringOf('replica0', 'replica1', 'replica2', 'replica3')),
      node,
      gcTiming: gcTimingDefault,
      tombstoneAgeMs: 60_000,
      isDurable,
      gcVotes,
      bootstrap: noBootstrap,
      leases: { isAnyRunningBelow: () => isLeaseRunning },
      gcThresholds,
      storage: {
        intents: new Intents(disk.tables, new NewestClock(disk.tables)),
        versionOf: ([key = 0]) => versions.get(key),
        proposals: {
          get doubtedCount() {
            return doubted.length;
          },
        },
      },
      streamer: {
        copyFrom: () => assert.fail('the disk is not full'),
        copyKeys: () => assert.fail('the disk is not full'),
        copyTrackedKeys: async (source, round, from) => {
          copies.push(`${source} ${round} ${formatHex(from)}`);
          return source === 'replica2' && !isClear ? undefined : Uint8Array.of(copies.length);
        },
      },
      replicas: {
        servesReads: () => true,
        takesWrites: () => true,
        distanceMs: () => 1,
        clientOf: (node) => ({
          hasCapacity: () => true,
          send: ({ operation }, _deadlineMs, onReply) => {
            asked.push(`${node} ${operation}`);
            const theirs = peerThresholds.get(node);
            onReply(theirs ? { outcome: 'thresholds', thresholds: theirs.toBytes() } : notNow);
          },
        }),
      },
      replica: {
        get status() {
          return status;
        },
      },
      backlog: { isClear: () => isClear },
      onRaised: () => raised++,
      compareThresholds: async () => void compared++,
    });
  };

  beforeEach(() => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    startMs = clock.realtimeMs();
    disk = new PowerCutTables(clock);
    status = { servesReads: true, takesWrites: true };
    isClear = true;
    isLeaseRunning = false;
    doubted = [];
    compared = 0;
    raised = 0;
    asked = [];
    copies = [];
    versions = new Map();
    peerThresholds = new Map([
      ['replica1', noThresholds],
      ['replica2', noThresholds],
    ]);
    restart();
  });

  const ask = (request: GcRequest) => time.settle(member.handle(request));
  const at = (ms: number) => clockAtMs(startMs + ms);
  const notNow: ReplicaReply = { outcome: 'refused', reason: 'not-now' };
  const join = (round: bigint, ms = -60_000, token = 7) =>
    ask({
      operation: 'gc-join',
      round,
      tokens: TokenSet.of([token]).toBytes(),
      clock: at(ms),
    });
  const open = (round: bigint, before = 0n) =>
    ask({
      operation: 'gc-open',
      round,
      thresholds: noThresholds.with([7], () => before).toBytes(),
    });
  /** Leaves a closed timestamp without a vote, as earlier releases could store it. */
  const seal = async (round: bigint) => {
    const reply = await ask({ operation: 'gc-prepare', round });
    if (isDone(reply)) await time.settle(gcVotes.delete(round));
    return reply;
  };
  const raise = (round: bigint) => ask({ operation: 'gc-raise', round });
  const isDone = (reply: ReplicaReply) => reply.outcome === 'thresholds';
  const thresholdIn = (reply: ReplicaReply) =>
    reply.outcome === 'thresholds' ? GcThresholds.fromBytes(reply.thresholds).of(7) : undefined;
  const closeAt = async (round: bigint, ms: number) => {
    for (const reply of [await join(round, ms), await open(round), await seal(round)]) {
      assert.ok(isDone(reply));
    }
  };

  it('persists the closed timestamp and then the raised threshold', async () => {
    const clockWanted = at(-60_000);
    await closeAt(1n, -60_000);
    assert.deepEqual(
      [gcThresholds.closedTimestampOf(7), gcThresholds.gcThresholdOf(7)],
      [clockWanted, 0n],
    );
    disk.cut();
    restart();
    assert.deepEqual(
      [gcThresholds.closedTimestampOf(7), gcThresholds.gcThresholdOf(7)],
      [clockWanted, 0n],
    );
    await closeAt(2n, -60_000);
    assert.equal(thresholdIn(await raise(2n)), at(-60_000));
    assert.equal(raised, 1);
    disk.cut();
    restart();
    assert.equal(
      thresholdIn(await ask({ operation: 'read-gc-thresholds' })),
      gcThresholds.closedTimestampOf(7),
    );
    assert.notEqual(gcThresholds.gcThresholdOf(7), 0n);
  });

  it('rejects steps that are out of order or belong to an unknown round', async () => {
    for (const step of [open, seal, raise]) assert.deepEqual(await step(1n), notNow);
    await join(1n);
    assert.deepEqual(await seal(1n), notNow);
    assert.deepEqual(await raise(1n), notNow);
    await open(1n);
    assert.deepEqual(await raise(1n), notNow);
    await seal(1n);
    disk.cut();
    restart();
    assert.deepEqual(await raise(1n), notNow);
    assert.equal(gcThresholds.gcThresholdOf(7), 0n);
  });

  it('ends a round when an overlapping one begins, even if it was ready to raise', async () => {
    await closeAt(1n, -60_000);
    await join(2n, -60_000, 8);
    await join(3n);
    assert.deepEqual(await raise(1n), notNow);
    await open(2n);
    assert.ok(isDone(await seal(2n)));
  });

  it('reports a threshold that was being raised when the next round began', async () => {
    const clockWanted = at(-60_000);
    await closeAt(1n, -60_000);
    const raising = member.handle({ operation: 'gc-raise', round: 1n });
    const joined = await join(2n);
    await time.settle(raising);
    assert.equal(thresholdIn(joined), clockWanted);
  });

  it('lists the keys of its tokens written below the new threshold during an open round', async () => {
    const list = (key: Uint8Array) => ask({ operation: 'gc-list', round: 1n, key });
    await join(1n);
    member.trackWrite(7, Uint8Array.of(1));
    assert.deepEqual(await list(none), notNow);
    await open(1n);
    assert.equal(member.trackedBelow(7), at(-60_000));
    assert.equal(member.trackedBelow(8), 0n);
    member.trackWrite(8, Uint8Array.of(2));
    for (const key of [3, 4]) member.trackWrite(7, Uint8Array.of(key));
    versions.set(3, versionAt(3));
    const first = await list(none);
    assert.ok(first.outcome === 'listed' && first.next !== undefined);
    assert.deepEqual(first.keys, [{ key: Buffer.of(3), version: versionAt(3) }]);
    member.trackWrite(7, Uint8Array.of(5));
    versions.set(5, versionAt(5));
    await seal(1n);
    assert.equal(member.trackedBelow(7), 0n);
    member.trackWrite(7, Uint8Array.of(6));
    const second = await list(first.next);
    assert.ok(second.outcome === 'listed' && second.next !== undefined);
    assert.deepEqual(second.keys, [{ key: Buffer.of(5), version: versionAt(5) }]);
    const last = await list(second.next);
    assert.deepEqual(last, { outcome: 'listed', keys: [], corrupt: [], next: second.next });
  });

  it('lists only durable writes, including those from the same batch', async () => {
    await join(1n);
    await open(1n);
    const listed = member.handle({ operation: 'gc-list', round: 1n, key: none });
    const listedLater = member.handle({ operation: 'gc-list', round: 1n, key: none });
    const stored = disk.tables.write([{ table: 'data', key: none9, value: none }]);
    void stored.then(() => versions.set(9, versionAt(9)));
    assert.ok((await time.settle(listed)).outcome === 'listed');
    assert.ok((await time.settle(listedLater)).outcome === 'listed');
    assert.deepEqual(versions.get(9), versionAt(9));
  });

  it('refuses to list tracked keys that it has discarded, and lists the later ones', async () => {
    await join(1n);
    await open(1n);
    for (let count = 0; count < 250_000; count++) member.trackWrite(7, Uint8Array.of(1));
    member.trackWrite(7, none9);
    versions.set(9, versionAt(9));
    const listFrom = (cursor: number) =>
      ask({ operation: 'gc-list', round: 1n, key: Buffer.from(String(cursor)) });
    assert.deepEqual(await listFrom(124_999), notNow);
    const listed = await listFrom(125_000);
    assert.ok(listed.outcome === 'listed');
    assert.deepEqual(
      listed.keys.map(({ version }) => version),
      [versionAt(9)],
    );
    assert.equal(Buffer.from(listed.next ?? []).toString(), '250001');
  });

  it('copies the tracked keys of all peers and resumes at its cursors', async () => {
    await closeAt(1n, -60_000);
    const settle = () => ask({ operation: 'gc-settle', round: 1n });
    assert.ok(isDone(await settle()));
    assert.ok(isDone(await settle()));
    assert.deepEqual(copies, ['replica1 1 ', 'replica2 1 ', 'replica1 1 01', 'replica2 1 02']);
    isClear = false;
    assert.deepEqual(await settle(), notNow);
  });

  it('lets blocked writes wait a bounded time for the round to end', async () => {
    await closeAt(1n, -60_000);
    assert.equal(member.untilReopened(8), undefined);
    const ended = member.untilReopened(7);
    assert.ok(ended !== undefined);
    let thresholdAtEnd: bigint | undefined;
    void ended.then(() => {
      thresholdAtEnd = gcThresholds.gcThresholdOf(7);
    });
    await raise(1n);
    assert.equal(thresholdAtEnd, at(-60_000));
    assert.equal(member.untilReopened(7), undefined);
    await closeAt(2n, -59_900);
    const beganMs = time.nowMs;
    await time.settle(member.untilReopened(7) ?? Promise.reject(new Error('nothing to wait for')));
    assert.ok(time.nowMs - beganMs <= 500);
    assert.equal(member.untilReopened(7), undefined);
  });

  it('reopens its timestamp when the leader aborts', async () => {
    await closeAt(1n, -60_000);
    assert.ok(isDone(await ask({ operation: 'gc-end', round: 1n })));
    assert.equal(gcThresholds.closedTimestampOf(7), 0n);
    assert.deepEqual(await raise(1n), notNow);
  });

  it('reopens a closed timestamp that no replica has adopted as its GC threshold', async () => {
    await closeAt(1n, -60_000);
    await join(2n);
    await open(2n, at(-90_000));
    assert.deepEqual(
      [gcThresholds.closedTimestampOf(7), gcThresholds.gcThresholdOf(7)],
      [at(-90_000), at(-90_000)],
    );
  });

  it('never lowers its closed timestamp below its threshold, whatever a peer sends', async () => {
    await closeAt(1n, -60_000);
    await raise(1n);
    await join(2n);
    await open(2n, 0n);
    assert.equal(gcThresholds.closedTimestampOf(7), at(-60_000));
  });

  it('rejects a threshold above its closed timestamp and checks with its peers', async () => {
    await join(1n);
    assert.deepEqual(await open(1n, at(-90_000)), notNow);
    assert.equal(compared, 1);
    assert.equal(await time.settle(member.raiseTo(7, at(-90_000))), false);
    assert.equal(compared, 2);
    assert.equal(gcThresholds.gcThresholdOf(7), 0n);
  });

  it('adopts a threshold from a peer if it has closed that timestamp', async () => {
    await closeAt(1n, -60_000);
    const sealed = gcThresholds.closedTimestampOf(7);
    assert.equal(await time.settle(member.raiseTo(7, sealed)), true);
    assert.equal(gcThresholds.gcThresholdOf(7), sealed);
    assert.equal(compared, 0);
  });

  it('refuses a round whose threshold is too recent by its own clock', async () => {
    assert.deepEqual(await join(1n, -59_000), notNow);
    assert.ok(isDone(await join(1n, -59_600)));
  });

  it('refuses a round while it has hints or dirty tokens, even if it is not a replica', async () => {
    isClear = false;
    assert.deepEqual(await join(1n), notNow);
    assert.deepEqual(await join(1n, -60_000, 70), notNow);
    isClear = true;
    assert.ok(isDone(await join(1n, -60_000, 70)));
  });

  it('refuses a round as a rebuilding, full or in-memory replica', async () => {
    for (const change of [{ servesReads: false }, { takesWrites: false }]) {
      status = { servesReads: true, takesWrites: true, ...change };
      assert.deepEqual(await join(1n), notNow);
    }
    status = { servesReads: true, takesWrites: true };
    restart(false);
    assert.deepEqual(await join(1n), notNow);
  });

  it('reopens its timestamp, but fails the open step, while it has keys in doubt', async () => {
    await time.settle(gcThresholds.setClosedTimestamps([7], () => at(-90_000)));
    doubted = [Uint8Array.of(7)];
    assert.ok(isDone(await join(1n)));
    assert.deepEqual(await open(1n), notNow);
    assert.equal(gcThresholds.isRoundPending(7), false);
    assert.match(member.roundProblem(TokenSet.of([7])) ?? '', /unfinished conditional writes/);
    doubted = [];
    assert.ok(isDone(await join(2n)));
    assert.ok(isDone(await open(2n)));
  });

  it('fails a step when the disk is full', async () => {
    await join(1n);
    await open(1n);
    disk.isFull = true;
    assert.deepEqual(await seal(1n), notNow);
    assert.equal(gcThresholds.gcThresholdOf(7), 0n);
  });

  it('reports a threshold that a full disk rejected, because the next write persists it', async () => {
    const clockWanted = at(-60_000);
    await closeAt(1n, -60_000);
    disk.isFull = true;
    assert.deepEqual(await raise(1n), notNow);
    assert.equal(gcThresholds.gcThresholdOf(7), 0n);
    disk.isFull = false;
    await time.advance(2_000);
    assert.equal(thresholdIn(await join(2n)), clockWanted);
    await open(2n, clockWanted);
    assert.equal(gcThresholds.gcThresholdOf(7), clockWanted);
  });

  describe('in a round with a vote', () => {
    const prepare = (round: bigint) => ask({ operation: 'gc-prepare', round });
    const vote = (operation: 'gc-promise' | 'gc-commit' | 'gc-abort', ballot: bigint) =>
      ask({ operation, round: 1n, clock: ballot });
    const clocks = () => [gcThresholds.closedTimestampOf(7), gcThresholds.gcThresholdOf(7)];
    const prepareAs = async (node: string) => {
      restart(true, node);
      for (const step of [join, open, prepare]) assert.ok(isDone(await step(1n)));
    };

    it('persists the closed timestamp and its acceptor state before it replies', async () => {
      await prepareAs('replica1');
      disk.cut();
      restart(true, 'replica1');
      assert.deepEqual(clocks(), [at(-60_000), 0n]);
      const acceptors = ['replica0', 'replica1', 'replica2'];
      const subject = { round: 1n, tokens: [7], threshold: at(-60_000), acceptors };
      assert.deepEqual(gcVotes.all(), [
        { ...subject, promised: 0n, accepted: 0n, isCommit: false },
      ]);
    });

    it("joins only a round whose leader has this replica's ring", async () => {
      const subject = { round: 1n, tokens: TokenSet.of([7]).toBytes(), clock: at(-60_000) };
      assert.deepEqual(await ask({ operation: 'gc-join', ...subject, epoch: 2 }), notNow);
      assert.ok(isDone(await ask({ operation: 'gc-join', ...subject, epoch: 1 })));
    });

    it('neither prepares nor votes unless the round is open', async () => {
      assert.deepEqual(await prepare(1n), notNow);
      await join(1n);
      assert.deepEqual(await prepare(1n), notNow);
      assert.deepEqual(await vote('gc-commit', 1n), notNow);
      assert.deepEqual([clocks(), gcVotes.all()], [[0n, 0n], []]);
    });

    it('refuses to prepare if a lease has arrived since it joined', async () => {
      await join(1n);
      await open(1n);
      isLeaseRunning = true;
      assert.deepEqual(await prepare(1n), notNow);
      assert.deepEqual([clocks(), gcVotes.all()], [[0n, 0n], []]);
    });

    it('fails to prepare on a full disk', async () => {
      await join(1n);
      await open(1n);
      disk.isFull = true;
      assert.deepEqual(await prepare(1n), notNow);
    });

    it('keeps its promise when a prepare is repeated', async () => {
      await prepareAs('replica1');
      await vote('gc-promise', 8n);
      assert.deepEqual(await prepare(1n), notNow);
      assert.deepEqual(await vote('gc-commit', 1n), notNow);
      assert.deepEqual(clocks(), [at(-60_000), 0n]);
    });

    it('raises its threshold as a follower when its vote completes a majority', async () => {
      await prepareAs('replica1');
      await vote('gc-commit', 1n);
      assert.deepEqual([clocks(), raised], [[at(-60_000), at(-60_000)], 1]);
    });

    it('does not raise its threshold as the leader on its own vote', async () => {
      await prepareAs('replica0');
      await vote('gc-commit', 1n);
      assert.deepEqual(clocks(), [at(-60_000), 0n]);
      assert.equal(thresholdIn(await raise(1n)), at(-60_000));
    });

    it('reports an accepted commit to a recovering replica after a restart', async () => {
      await prepareAs('replica0');
      await vote('gc-commit', 1n);
      disk.cut();
      restart();
      const reply = await vote('gc-promise', 8n);
      assert.deepEqual(reply, { outcome: 'gc-vote', ballot: 1n, isCommit: true });
    });

    it('joins no other round for the token until the outcome is known', async () => {
      await prepareAs('replica1');
      assert.deepEqual(await join(2n), notNow);
      assert.ok(isDone(await join(3n, -60_000, 8)));
      await ask({ operation: 'gc-end', round: 1n });
      assert.deepEqual(clocks(), [0n, 0n]);
      assert.ok(isDone(await join(2n)));
    });

    it('leaves the outcome to recovery after a leader timeout', async () => {
      await prepareAs('replica1');
      await time.advance(4_000);
      assert.deepEqual(await raise(1n), notNow);
      assert.equal(gcThresholds.gcThresholdOf(7), 0n);
    });
  });

  it('trips no assertion, whatever steps arrive and however they overlap', async () => {
    const random = new SeededRandom(1);
    const pick = <Item>(...items: Item[]) =>
      items[Math.floor(random.fraction() * items.length)] as Item;
    const replies: Promise<ReplicaReply>[] = [];
    for (let count = 0; count < 5_000; count++) {
      const round = pick(1n, 2n);
      const clock = at(time.nowMs - pick(60_000, 90_000));
      const tokens = TokenSet.of(pick([7], [8], [7, 8], [70], [])).toBytes();
      const thresholds = pick(noThresholds, gcThresholds.closedTimestamps).toBytes();
      const request = pick<GcRequest>(
        { operation: 'gc-join', round, tokens, clock },
        { operation: 'gc-open', round, thresholds },
        { operation: 'gc-prepare', round },
        { operation: pick('gc-raise', 'gc-end', 'gc-settle'), round },
        { operation: pick('gc-promise', 'gc-commit', 'gc-abort'), round, clock: pick(1n, 8n) },
      );
      replies.push(member.handle(request));
      if (pick(true, false)) await time.advance(pick(0, 1, 10, 500));
    }
    await time.settle(Promise.all(replies));
    assert.ok(raised > 0);
  });

  it('has no thresholds if their stored form is corrupt', async () => {
    await closeAt(1n, -60_000);
    await raise(1n);
    const { tables } = disk;
    const [entry] = collectRange(tables, 'meta', {
      start: new Uint8Array(),
      limit: 1,
      bytesMax: 1,
    });
    assert.ok(entry !== undefined);
    entry.value[100] = (entry.value[100] ?? 0) ^ 1;
    tables.writeNow([{ table: 'meta', ...entry }]);
    restart();
    assert.deepEqual([gcThresholds.gcThresholdOf(7), gcThresholds.closedTimestampOf(7)], [0n, 0n]);
  });
});
