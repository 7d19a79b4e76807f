import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { clockAtMs, clockToMs } from '../../../../src/model/version.ts';
import { DurableWriteGuard } from '../../../../src/server/node/durable-write-guard.ts';
import { DurableState } from '../../../../src/server/storage/state/durable-state.ts';
import {
  initialNodeState,
  type NodeState,
} from '../../../../src/server/storage/state/node-state.ts';
import { SimulatedHost, SimulatedTime, settlePromises } from '../../../support/simulated-time.ts';

/** An in-memory state file with simulated write latency. */
class SlowStateFile {
  state: NodeState = initialNodeState;
  writes = 0;
  flushMs = 1;
  failure: Error | undefined;
  readonly #clock: SimulatedHost;

  constructor(clock: SimulatedHost) {
    this.#clock = clock;
  }

  read(): NodeState {
    return this.state;
  }

  async write(state: NodeState): Promise<void> {
    this.writes++;
    await new Promise<void>((resolve) => this.#clock.schedule(this.flushMs, resolve));
    if (this.failure !== undefined) throw this.failure;
    this.state = state;
  }

  async close(): Promise<void> {}
}

describe('DurableWriteGuard', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let file: SlowStateFile;
  let state: DurableState<NodeState>;
  let guard: DurableWriteGuard;
  let failures: number;

  beforeEach(() => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    file = new SlowStateFile(clock);
    failures = 0;
    state = new DurableState(file, () => failures++);
    guard = new DurableWriteGuard(clock, state);
  });

  const now = () => clockAtMs(clock.realtimeMs());
  /** Requests cover for one write. The result is `undefined` while the write waits. */
  const cover = (token: number, made = now()) => {
    const outcome: { isCovered?: boolean; at?: NodeState } = {};
    guard.cover(token, made, (isCovered) => {
      outcome.isCovered = isCovered;
      outcome.at = file.state;
    });
    return outcome;
  };

  it('releases a write only once its clock and token are durable', async () => {
    const made = now();
    const write = cover(7, made);
    assert.equal(write.isCovered, undefined);
    await time.advance(5);
    assert.equal(write.isCovered, true);
    assert.ok(write.at && write.at.ceiling >= made && write.at.writing.has(7));
    assert.equal(write.at.isClean, false);
  });

  it('forgets the callback of a write that has ended, and still covers the others', async () => {
    const cancel = guard.cover(7, now(), () => assert.fail('the write has ended'));
    const other = cover(8);
    cancel?.();
    await time.advance(20);
    assert.equal(other.isCovered, true);
  });

  it('releases covered writes immediately and flushes a few times a second under load', async () => {
    cover(7);
    await time.advance(5);
    file.writes = 0;
    for (let ms = 0; ms < 1_000; ms++) {
      assert.equal(cover(7).isCovered, true, `after ${ms} ms`);
      await time.advance(1);
    }
    assert.ok(file.writes <= 11, `${file.writes} flushes`);
  });

  it('waits for a flush for a new token or after an idle period', async () => {
    cover(7);
    await time.advance(5);
    const other = cover(8);
    assert.equal(other.isCovered, undefined);
    await time.advance(5);
    assert.equal(other.isCovered, true);
    await time.advance(4_000);
    assert.equal(cover(7).isCovered, true, 'a short pause needs no flush');
    await time.advance(5_200);
    file.writes = 0;
    await time.advance(5_000);
    assert.equal(file.writes, 0, 'an idle node does not flush');
    const late = cover(7);
    assert.equal(late.isCovered, undefined);
    await time.advance(5);
    assert.equal(late.isCovered, true);
  });

  it('keeps the ceiling at most 250 ms ahead of the clocks it covers', async () => {
    cover(7);
    await time.advance(5);
    assert.ok(clockToMs(file.state.ceiling) <= clock.realtimeMs() + 250);
    const ahead = clockAtMs(clock.realtimeMs() + 400);
    cover(7, ahead);
    await time.advance(5);
    assert.ok(file.state.ceiling >= ahead);
    assert.ok(clockToMs(file.state.ceiling) <= clockToMs(ahead) + 250);
  });

  it('does not raise the ceiling when only the wall clock jumps ahead', async () => {
    cover(7);
    await time.advance(5);
    cover(7);
    clock.skewMs += 3_600_000;
    await time.advance(1_000);
    clock.skewMs -= 3_600_000;
    assert.ok(clockToMs(file.state.ceiling) <= clock.realtimeMs() + 350);
  });

  it('never lowers the ceiling when the clock is set back', async () => {
    cover(7);
    await time.advance(5);
    const { ceiling } = file.state;
    clock.skewMs -= 60_000;
    cover(8);
    await time.advance(5);
    assert.ok(file.state.ceiling >= ceiling);
  });

  /** Writes to token 8 continuously, so that the state keeps being saved. */
  const busyFor = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 100) {
      cover(8);
      await time.advance(Math.min(100, ms - passed));
    }
  };

  it('retains a token only while a write to it can be in flight', async () => {
    for (const busyMs of [0, 15_000, 30_900]) {
      await busyFor(busyMs);
      cover(7);
      for (let second = 0; second < 31; second++) {
        await busyFor(1_000);
        assert.equal(file.state.writing.has(7), true, `${second} s after ${busyMs} ms`);
      }
      await busyFor(35_000);
      assert.deepEqual(file.state.writing.tokens(), [8]);
    }
  });

  it('does not treat a token that is about to be dropped as covered', async () => {
    file.flushMs = 20;
    cover(7);
    await busyFor(61_000);
    assert.equal(file.state.writing.has(7), true, 'not forgotten yet');
    for (let ms = 0; ms < 2_000; ms++) {
      if (ms % 100 === 0) cover(8);
      await time.advance(1);
      if (state.latest.writing.has(7)) continue;
      assert.equal(state.durable.writing.has(7), true, 'the save without it is under way');
      const write = cover(7);
      assert.equal(write.isCovered, undefined);
      await time.advance(100);
      assert.ok(write.isCovered && write.at?.writing.has(7));
      return;
    }
    assert.fail('the token was never about to be forgotten');
  });

  it('records a clean shutdown', async () => {
    cover(7);
    await time.advance(5);
    const stopped = guard.stop(true);
    await time.advance(5);
    await stopped;
    assert.equal(file.state.isClean, true);
    assert.equal(file.state.writing.isEmpty, true);
    await time.advance(5_000);
    assert.equal(file.state.isClean, true, 'nothing is written after it');
  });

  it('rejects writes when the state cannot be persisted', async () => {
    file.failure = new Error('no disk');
    const write = cover(7);
    await time.advance(5);
    assert.equal(write.isCovered, false);
    assert.equal(failures, 1);
    assert.equal(cover(7).isCovered, false);
    await settlePromises();
  });
});
