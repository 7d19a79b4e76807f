import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { formatHex } from '../../../../src/base/bytes.ts';
import { tokenCount } from '../../../../src/model/partitioner.ts';
import type { Ring } from '../../../../src/model/ring.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { defaultHintLimits } from '../../../../src/server/hinted-handoff/hint-store.ts';
import { RepairBacklog } from '../../../../src/server/hinted-handoff/repair-backlog.ts';
import { RepairScheduler } from '../../../../src/server/hinted-handoff/repair-scheduler.ts';
import type { ReplicaClient } from '../../../../src/server/protocol/ports.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import {
  advanceChange,
  areTokensSettled,
  beginChange,
} from '../../../../src/server/ring/ring-change.ts';
import { planLeave } from '../../../../src/server/ring/ring-plan.ts';
import { encodeRecord } from '../../../../src/server/storage/records/record-format.ts';
import { DurableState } from '../../../../src/server/storage/state/durable-state.ts';
import { initialNodeState } from '../../../../src/server/storage/state/node-state.ts';
import { MemoryStateFile } from '../../../../src/server/storage/state/state-file.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf, ringOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime, settlePromises } from '../../../support/simulated-time.ts';
import { textRecord, versionAt } from '../../model/samples.ts';

const [v1, v2] = [versionAt(1), versionAt(2)];
const stored: ReplicaReply = { outcome: 'ok', version: v1, record: undefined, clockMs: 0 };
const copying: ReplicaReply = { outcome: 'copying', isDone: false };
const copied: ReplicaReply = { outcome: 'copying', isDone: true };

function keyOf(index: number): Uint8Array {
  return Uint8Array.of(index >> 8, index & 255);
}

/** A fake replica that records requests and replies on demand. */
class Target implements ReplicaClient {
  isLive = true;
  readonly requests: ReplicaRequest[] = [];
  readonly waiting: ((reply: ReplicaReply) => void)[] = [];
  readonly deadlinesMs: number[] = [];

  send(request: ReplicaRequest, deadlineMs: number, onReply: (reply: ReplicaReply) => void): void {
    this.requests.push(request);
    this.deadlinesMs.push(deadlineMs);
    this.waiting.push(onReply);
  }

  hasCapacity(): boolean {
    return true;
  }

  /** Replies to all pending requests and returns their number. */
  async answer(reply: ReplicaReply = stored): Promise<number> {
    const waiting = this.waiting.splice(0);
    for (const onReply of waiting) onReply(reply);
    await settlePromises();
    return waiting.length;
  }

  /** The tokens and round of the last streaming request. */
  lastCopy() {
    const request = this.requests.at(-1);
    assert.ok(request?.operation === 'repair-tokens');
    return { tokens: TokenSet.fromBytes(request.tokens).tokens(), round: request.round };
  }
}

describe('RepairScheduler', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let backlog: RepairBacklog;
  let target: Target;
  let chance: number;
  let unreadable: Set<string>;
  let scheduler: RepairScheduler;
  let keeper: { current: Ring; onChange: () => undefined };

  /** Tokens 0 to 63 are on a, b, c; 64 to 127 on b, c, d; 128 to 191 on c, d, a; then d, a, b. */
  const schedulerOf = (node: string, ring = ringOf('a', 'b', 'c', 'd')) => {
    let round = 0n;
    const random = { fraction: () => chance, uint64: () => ++round };
    keeper = { current: ring, onChange: () => undefined };
    const context = { ...contextOf(clock, ring), ring: keeper, random };
    const replicas = {
      servesReads: (other: string) => !unreadable.has(other),
      takesWrites: () => target.isLive,
      clientOf: () => target,
      distanceMs: () => 1,
    };
    const state = new DurableState(new MemoryStateFile(initialNodeState), (error) =>
      assert.fail(error),
    );
    const tables = new MemoryTables(context);
    backlog = new RepairBacklog({ ...context, state, tables, limits: defaultHintLimits });
    return new RepairScheduler({ ...context, backlog, replicas }, node);
  };

  beforeEach(async () => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    target = new Target();
    chance = 0;
    unreadable = new Set();
    scheduler = schedulerOf('b');
    scheduler.start();
    // Let the initial, empty pass finish.
    await time.advance(2);
  });

  const keep = (count: number) => {
    for (let index = 0; index < count; index++)
      backlog.hints.keep('b', keyOf(index), textRecord(v1));
  };
  const left = () => backlog.hints.hintCount('b');

  /** Replica d replaces b for the first tokens; a and c already had them. */
  function ringWithoutB() {
    const first = ringOf('a', 'b', 'c', 'd');
    const { id, command, owners, leaver } = planLeave(first, 'b');
    const change = { id, command, owners, leaver, isPaused: false, without: [] };
    let ring = beginChange(first, change);
    while (!areTokensSettled(ring)) ring = advanceChange(ring, tokenCount, () => true) ?? ring;
    return ring;
  }
  const hintCounts = () => ['a', 'b', 'c', 'd'].map((node) => backlog.hints.hintCount(node));

  it('reassigns the hints of a removed node to the new replicas', async () => {
    target.isLive = false;
    schedulerOf('b', ringWithoutB()).start();
    keep(3);
    await time.advance(20_000);
    assert.deepEqual(hintCounts(), [0, 0, 0, 3]);
  });

  it('reassigns the remaining hints if the target is removed during a replay', async () => {
    keep(100);
    scheduler.wake('peer');
    await untilSent();
    keeper.current = ringWithoutB();
    assert.equal(await target.answer(), 16);
    await time.advance(1_000);
    assert.deepEqual(hintCounts(), [0, 0, 0, 84]);
  });

  it('sends the original record, and deletes it only when it is acknowledged', async () => {
    keep(1);
    scheduler.wake('peer');
    await time.advance(1_000);
    const [request] = target.requests;
    assert.ok(request?.operation === 'replicate' && target.requests.length === 1);
    assert.equal(formatHex(request.key), formatHex(keyOf(0)));
    assert.deepEqual(
      encodeRecord(request.key, request.record),
      encodeRecord(keyOf(0), textRecord(v1)),
    );
    assert.equal(left(), 1);
    await target.answer();
    assert.equal(left(), 0);
  });

  it('starts after a random delay of up to a second', async () => {
    for (const [fraction, atMs] of [
      [0, 1],
      [0.5, 501],
      [0.999, 1_000],
    ] as const) {
      chance = fraction;
      keep(1);
      scheduler.wake('peer');
      await time.advance(atMs - 1);
      assert.equal(target.waiting.length, 0, `before ${atMs} ms`);
      await time.advance(1);
      assert.equal(await target.answer(), 1, `at ${atMs} ms`);
      await time.advance(1_000);
    }
  });

  it('runs one replay at a time per target', async () => {
    keep(1);
    scheduler.wake('peer');
    scheduler.wake('peer');
    await time.advance(1_000);
    scheduler.wake('peer');
    await time.advance(1_000);
    assert.equal(target.requests.length, 1);
  });

  it('does nothing for a target that is down or has no hints', async () => {
    scheduler.wake('peer');
    keep(1);
    target.isLive = false;
    scheduler.wake('peer');
    await time.advance(2_000);
    assert.equal(target.requests.length, 0);
    target.isLive = true;
    scheduler.wake('peer');
    target.isLive = false;
    await time.advance(2_000);
    assert.equal(target.requests.length, 0);
  });

  for (const reply of [
    { outcome: 'unknown', reason: 'link-broken' },
    { outcome: 'unknown', reason: 'failed' },
    { outcome: 'refused', reason: 'not-sent' },
  ] as const) {
    it(`retries a hint after the reply ${reply.outcome}, ${reply.reason}`, async () => {
      keep(1);
      scheduler.wake('peer');
      await time.advance(1_000);
      await target.answer(reply);
      assert.equal(left(), 1);
      await time.advance(1_000);
      assert.equal(target.waiting.length, 0);
      scheduler.wake('peer');
      await time.advance(1_000);
      await target.answer();
      assert.equal(left(), 0);
      assert.deepEqual(backlog.dirty.of('b').tokens(), []);
    });
  }

  it('drops a hint and marks its token dirty if the target is not a replica', async () => {
    keep(1);
    scheduler.wake('peer');
    await time.advance(1_000);
    await target.answer({ outcome: 'refused', reason: 'not-a-replica' });
    assert.equal(left(), 0);
    assert.deepEqual(backlog.dirty.of('b').tokens(), [0]);
  });

  it('deletes only the acknowledged hints of a batch', async () => {
    keep(3);
    scheduler.wake('peer');
    await time.advance(1_000);
    const [first, second, third] = target.waiting;
    second?.({ outcome: 'unknown', reason: 'timed-out' });
    first?.(stored);
    third?.(stored);
    await settlePromises();
    assert.deepEqual(
      [...backlog.hints.hintsFor('b')].map(({ key }) => key[1]),
      [1],
    );
  });

  it('keeps a newer hint stored while the older one was in flight', async () => {
    keep(1);
    scheduler.wake('peer');
    await time.advance(1_000);
    backlog.hints.keep('b', keyOf(0), textRecord(v2));
    await target.answer();
    assert.equal(left(), 1);
    await time.advance(100);
    assert.equal(target.requests.length, 2);
    await target.answer();
    assert.equal(left(), 0);
  });

  const untilSent = () => time.until(() => target.waiting.length > 0, 1_000, 1);

  /** Acknowledges the next batch `lateMs` after its bursts have stopped. @returns its size. */
  async function answerBatch(lateMs = 0) {
    await untilSent();
    for (let sent = 0; sent < target.waiting.length; await time.advance(16))
      sent = target.waiting.length;
    await time.advance(lateMs);
    return target.answer();
  }

  /** Acknowledges batches promptly until the next one holds `size` hints. */
  async function growBatchesTo(size: number) {
    for (let expected = 16; expected < size; expected++)
      assert.equal(await answerBatch(), expected);
  }

  it('grows batches by one hint, up to 128, while acknowledgements are fast', async () => {
    keep(8_300);
    scheduler.wake('peer');
    await growBatchesTo(128);
    for (const expected of [128, 128, 36]) assert.equal(await answerBatch(), expected);
    assert.equal(left(), 0);
  });

  it('sends a batch in bursts of 16, without waiting for acknowledgements', async () => {
    keep(1_200);
    scheduler.wake('peer');
    await growBatchesTo(50);
    await untilSent();
    for (const sent of [16, 32, 48, 50, 50]) {
      assert.equal(target.waiting.length, sent);
      await time.advance(16);
    }
  });

  it('waits for a whole batch before sending the next', async () => {
    keep(20);
    scheduler.wake('peer');
    await time.advance(1_000);
    for (const onReply of target.waiting.splice(1)) onReply(stored);
    scheduler.wake('peer');
    await time.advance(1_000);
    assert.equal(target.waiting.length, 1);
    target.waiting.shift()?.(stored);
    await time.advance(5);
    assert.equal(target.waiting.length, 4);
  });

  it('sends a batch every 100 ms, and pauses 5 ms after a slower one', async () => {
    keep(200);
    scheduler.wake('peer');
    await time.advance(1);
    for (const [tookMs, restMs, batch] of [
      [0, 100, 16],
      [20, 80, 17],
      [110, 5, 18],
    ] as const) {
      await time.advance(tookMs);
      assert.equal(await target.answer(), batch);
      await time.advance(restMs - 1);
      assert.equal(target.waiting.length, 0, `rests after ${tookMs} ms`);
      await time.advance(1);
    }
    assert.equal(target.waiting.length, 16);
  });

  it('continues past a hint that the target rejects', async () => {
    keep(40);
    scheduler.wake('peer');
    await time.advance(1);
    const [first, ...others] = target.waiting.splice(0);
    first?.({ outcome: 'unknown', reason: 'failed' });
    for (const onReply of others) onReply(stored);
    await time.advance(120);
    while ((await target.answer()) > 0) await time.advance(120);
    assert.deepEqual(
      [...backlog.hints.hintsFor('b')].map(({ key }) => key[1]),
      [0],
    );
    await time.advance(1_000);
    assert.equal(target.requests.length, 40, 'the first waits for the sweep');
  });

  it('sends smaller batches while acknowledgements are slow, and then recovers', async () => {
    keep(3_200);
    scheduler.wake('peer');
    await growBatchesTo(75);
    for (const expected of [75, 37, 18, 16, 16]) assert.equal(await answerBatch(101), expected);
    for (const expected of [16, 32, 64, 83, 84]) assert.equal(await answerBatch(), expected);
  });

  it('limits the bytes in a batch', async () => {
    const value = { kind: 'bytes', bytes: new Uint8Array(400_000) } as const;
    for (let index = 0; index < 20; index++) {
      backlog.hints.keep('b', keyOf(index), { version: v1, value });
    }
    scheduler.wake('peer');
    await time.advance(1);
    for (let batch = await target.answer(); left() > 0; batch = await target.answer()) {
      assert.ok(batch <= 3, `${batch} at once`);
      await time.advance(100);
    }
  });

  it('limits the bytes in a burst', async () => {
    for (let index = 0; index < 16; index++)
      backlog.hints.keep('b', keyOf(index), textRecord(v1, 'x'.repeat(70_000)));
    scheduler.wake('peer');
    await untilSent();
    for (const sent of [2, 4, 6]) {
      assert.equal(target.waiting.length, sent);
      await time.advance(16);
    }
  });

  it('sends no further burst after it was stopped', async () => {
    keep(100);
    scheduler.wake('peer');
    await answerBatch();
    await untilSent();
    void scheduler.stop();
    await time.advance(1_000);
    assert.equal(await target.answer(), 16);
    assert.equal(left(), 68);
  });

  it('stops between batches when the target goes down', async () => {
    keep(20);
    scheduler.wake('peer');
    await time.advance(1_000);
    target.isLive = false;
    await target.answer();
    assert.equal(target.requests.length, 16);
    assert.equal(left(), 4);
  });

  it('sweeps every 10 s to cover missed events and expire hints', async () => {
    keep(1);
    await time.advance(9_998);
    assert.equal(target.requests.length, 0);
    await time.advance(1);
    assert.equal(await target.answer(), 1);
    target.isLive = false;
    keep(1);
    await time.advance(defaultHintLimits.hintAgeMsMax + 10_000);
    assert.equal(left(), 0);
    assert.deepEqual(backlog.dirty.of('b').tokens(), [0]);
  });

  it('sends each batch with a timeout', async () => {
    keep(1);
    scheduler.wake('peer');
    await time.advance(1);
    assert.deepEqual(target.deadlinesMs, [clock.monotonicMs() + 10_000]);
  });

  it('sends nothing after it was stopped', async () => {
    keep(20);
    scheduler.wake('peer');
    await time.advance(1_000);
    void scheduler.stop();
    await target.answer();
    assert.equal(left(), 4);
    scheduler.wake('peer');
    await time.advance(30_000);
    assert.equal(target.requests.length, 16);
  });

  it('cancels a scheduled replay when stopped', async () => {
    keep(1);
    scheduler.wake('peer');
    void scheduler.stop();
    await time.advance(2_000);
    assert.equal(target.requests.length, 0);
  });

  const mark = (...tokens: number[]) => backlog.dirty.mark('b', TokenSet.of(tokens));
  const dirty = (node = 'b') => backlog.dirty.of(node).tokens();

  it('requests streaming within a second of a mark, and clears the mark on completion', async () => {
    await mark(3, 70);
    await time.advance(1_001);
    assert.deepEqual([target.requests.length, target.lastCopy().tokens], [1, [3, 70]]);
    await target.answer(copied);
    assert.deepEqual(dirty(), []);
    await time.advance(30_000);
    assert.equal(target.requests.length, 1);
  });

  it('polls a round every 2 s until it completes', async () => {
    await mark(3);
    await time.advance(1);
    const rounds = new Set<bigint>();
    for (let count = 1; count < 5; count++) {
      assert.equal(target.requests.length, count);
      rounds.add(target.lastCopy().round);
      await target.answer(count === 2 ? { outcome: 'unknown', reason: 'timed-out' } : copying);
      await time.advance(1_999);
      assert.equal(target.requests.length, count);
      await time.advance(1);
    }
    assert.equal(rounds.size, 1);
    assert.deepEqual(dirty(), [3]);
  });

  it('does not clear tokens marked again during the round', async () => {
    await mark(3, 4, 5);
    await time.advance(1);
    const first = target.lastCopy();
    await target.answer(copying);
    await mark(4);
    await time.advance(1);
    assert.deepEqual(target.lastCopy(), first);
    await target.answer(copied);
    assert.deepEqual(dirty(), [4]);
    await time.advance(1);
    const second = target.lastCopy();
    assert.deepEqual(second.tokens, [4]);
    assert.notEqual(second.round, first.round);
    await target.answer(copied);
    assert.deepEqual(dirty(), []);
  });

  it('starts a separate round for tokens that become repairable later', async () => {
    await mark(3);
    await time.advance(1);
    await target.answer(copying);
    await mark(6);
    await time.advance(1);
    await target.answer(copying);
    assert.deepEqual(target.lastCopy().tokens, [6]);
    await target.answer(copied);
    assert.deepEqual(dirty(), [3]);
  });

  it('does not clear tokens marked again while the final reply was in flight', async () => {
    await mark(3);
    await time.advance(1);
    await mark(3);
    await target.answer(copied);
    assert.deepEqual(dirty(), [3]);
  });

  it('replays hints before and during streaming', async () => {
    keep(1);
    await mark(3);
    await time.advance(1);
    await target.answer();
    await time.advance(100);
    await target.answer(copying);
    keep(1);
    await time.advance(2_000);
    await target.answer();
    assert.deepEqual(
      target.requests.map(({ operation }) => operation),
      ['replicate', 'repair-tokens', 'replicate'],
    );
  });

  it('contacts a target within a second of its recovery', async () => {
    target.isLive = false;
    await mark(3);
    await time.advance(25_000);
    assert.equal(target.requests.length, 0);
    target.isLive = true;
    scheduler.wake('peer');
    await time.advance(1_001);
    assert.equal(target.requests.length, 1);
  });

  it('starts with the tokens whose replicas are all available', async () => {
    unreadable.add('d');
    await mark(3, 70);
    await time.advance(1);
    assert.deepEqual(target.lastCopy().tokens, [3]);
    await target.answer(copied);
    assert.deepEqual(dirty(), [70]);
    unreadable.clear();
    await time.advance(11_000);
    assert.deepEqual(target.lastCopy().tokens, [70]);
  });

  it('restarts a round that loses a source replica', async () => {
    await mark(3, 70);
    await time.advance(1);
    const { round } = target.lastCopy();
    await target.answer(copying);
    unreadable.add('d');
    await time.advance(2_000);
    assert.deepEqual(target.lastCopy().tokens, [3]);
    assert.notEqual(target.lastCopy().round, round);
    await target.answer(copied);
    assert.deepEqual(dirty(), [70]);
  });

  it('accepts a rebuilding node as a target but not as a source', async () => {
    unreadable.add('b');
    await mark(3);
    await time.advance(1);
    assert.deepEqual(target.lastCopy().tokens, [3]);
    scheduler = schedulerOf('c');
    scheduler.start();
    await backlog.dirty.mark('c', TokenSet.of([3]));
    await time.advance(30_000);
    assert.equal(target.requests.length, 1);
    assert.deepEqual(dirty('c'), [3]);
  });

  it('clears tokens that the target no longer holds', async () => {
    await mark(3, 130);
    await time.advance(1);
    assert.deepEqual(target.lastCopy().tokens, [3]);
    assert.deepEqual(dirty(), [3]);
  });

  it('requests no streaming after it was stopped', async () => {
    await mark(3);
    void scheduler.stop();
    await mark(4);
    await time.advance(30_000);
    assert.equal(target.requests.length, 0);
  });
});
