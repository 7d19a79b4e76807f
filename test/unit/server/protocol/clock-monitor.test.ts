import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import type { ClockReading } from '../../../../src/model/clock-reading.ts';
import { ClockMonitor } from '../../../../src/server/protocol/clock-monitor.ts';

/** The two clocks of a node, and pings to others. */
class PingedNode {
  readonly #monitor: ClockMonitor;
  #monotonicMs = 5_000;
  #realtimeMs = 1_767_225_600_000;

  constructor(otherNodes: number) {
    this.#monitor = new ClockMonitor(this.now, otherNodes);
  }

  get monitor(): ClockMonitor {
    return this.#monitor;
  }

  get now(): ClockReading {
    return { realtimeMs: this.#realtimeMs, monotonicMs: this.#monotonicMs };
  }

  verdict() {
    return this.#monitor.verdict(this.now);
  }

  isConfirmedByMajority(): boolean {
    return this.#monitor.isConfirmedByMajority(this.now);
  }

  pass(ms: number): void {
    this.#monotonicMs += ms;
    this.#realtimeMs += ms;
  }

  /** Steps the wall clock. */
  step(ms: number): void {
    this.#realtimeMs += ms;
  }

  /** Samples a peer whose clock leads by `aheadMs`. */
  ping(node: string, aheadMs: number, roundTripMs = 0, stepMs = 0): boolean {
    const sent = this.now;
    this.pass(roundTripMs);
    const other = sent.realtimeMs + roundTripMs / 2 + aheadMs;
    this.step(stepMs);
    return this.#monitor.addSample(node, other, sent, this.now);
  }
}

describe('ClockMonitor, before it trusts its clock,', () => {
  it('waits until a majority, including itself, agrees', () => {
    for (const [others, needed] of [
      [1, 1],
      [2, 1],
      [3, 2],
      [4, 2],
    ] as const) {
      const node = new PingedNode(others);
      for (let compared = 0; compared < needed; compared++) {
        assert.equal(node.verdict(), 'uncompared', `${compared} of ${others}`);
        node.ping(`n${compared}`, 0);
      }
      assert.equal(node.verdict(), 'agrees', `${needed} of ${others}`);
    }
  });

  it('counts a node once, however often it is compared', () => {
    const node = new PingedNode(3);
    node.ping('b', 0);
    node.ping('b', 0);
    assert.equal(node.verdict(), 'uncompared');
  });

  it('does not wait in a single-node cluster', () => {
    assert.equal(new PingedNode(0).verdict(), 'agrees');
  });

  it('does not count a sample with a round trip over 600 ms', () => {
    const node = new PingedNode(1);
    assert.equal(node.ping('b', 0, 601), false);
    assert.equal(node.verdict(), 'uncompared');
    assert.equal(node.monitor.aheadMs('b'), undefined);
    assert.equal(node.ping('b', 0, 600), true);
    assert.equal(node.verdict(), 'agrees');
  });

  it('detects large skew even from a slow sample', () => {
    const node = new PingedNode(2);
    for (const other of ['b', 'c']) {
      assert.equal(node.ping(other, 1_250, 2_000), false, 'it may be right');
      assert.equal(node.ping(other, 1_251, 2_000), true);
    }
    assert.equal(node.verdict(), 'apart');
  });

  it('keeps its verdict when peers become unreachable', () => {
    const node = new PingedNode(2);
    node.ping('b', 0);
    node.ping('c', 0);
    node.monitor.forget('b');
    node.monitor.forget('c');
    assert.equal(node.verdict(), 'agrees');
  });
});

describe('ClockMonitor, after a wall clock step,', () => {
  let node: PingedNode;

  beforeEach(() => {
    node = new PingedNode(3);
    for (const other of ['b', 'c', 'd']) node.ping(other, 0);
    assert.equal(node.verdict(), 'agrees');
  });

  for (const stepMs of [50, -50, 3_600_000]) {
    it(`discards its samples after a step of ${stepMs} ms`, () => {
      node.step(stepMs);
      assert.equal(node.verdict(), 'uncompared');
      assert.equal(node.monitor.aheadMs('b'), undefined);
      node.ping('b', -stepMs);
      assert.equal(node.verdict(), 'uncompared');
      node.ping('c', -stepMs);
      assert.equal(node.verdict(), Math.abs(stepMs) > 250 ? 'apart' : 'agrees');
    });
  }

  it('treats less than 50 ms as slewing', () => {
    node.step(49);
    assert.equal(node.verdict(), 'agrees');
    node.ping('b', 0);
    node.step(49);
    assert.equal(node.verdict(), 'agrees');
  });

  it('discards a sample that spans the step', () => {
    assert.equal(node.ping('b', 0, 2, 60), false);
    assert.equal(node.verdict(), 'uncompared');
  });

  it('detects the step before it records the next sample', () => {
    node.step(80);
    assert.equal(node.ping('b', 0), true);
    assert.equal(node.verdict(), 'uncompared');
    assert.equal(node.monitor.aheadMs('c'), undefined);
  });
});

describe('ClockMonitor, against the median,', () => {
  it('measures from the middle of the round trip', () => {
    const node = new PingedNode(1);
    node.ping('b', 70, 100);
    assert.equal(node.monitor.aheadMs('b'), 70);
  });

  it('reports skew beyond 250 ms in either direction', () => {
    for (const [aheadMs, verdict] of [
      [250, 'agrees'],
      [251, 'apart'],
      [-250, 'agrees'],
      [-251, 'apart'],
    ] as const) {
      const node = new PingedNode(2);
      node.ping('b', aheadMs);
      node.ping('c', aheadMs);
      assert.equal(node.verdict(), verdict, `${aheadMs} ms`);
    }
  });

  it('reports its offset from the peers', () => {
    const node = new PingedNode(3);
    for (const [other, aheadMs] of [
      ['b', -9_000],
      ['c', -8_000],
      ['d', 5],
    ] as const) {
      node.ping(other, aheadMs);
    }
    assert.equal(node.monitor.aheadOfOthersMs(), 8_000);
  });

  it('tolerates one wrong peer clock out of three clocks', () => {
    const node = new PingedNode(2);
    node.ping('b', 3_600_000);
    node.ping('c', 10);
    assert.equal(node.verdict(), 'agrees');
  });

  it('averages the middle two of four clocks', () => {
    const node = new PingedNode(3);
    node.ping('b', 200);
    node.ping('c', 302);
    node.ping('d', 400);
    assert.equal(node.verdict(), 'apart');
    node.ping('c', 298);
    assert.equal(node.verdict(), 'agrees');
  });

  it('reports skew even before a majority is sampled', () => {
    const node = new PingedNode(5);
    node.ping('b', 300);
    node.ping('c', 300);
    assert.equal(node.verdict(), 'apart');
  });

  it('only warns with two clocks, since either may be wrong', () => {
    const node = new PingedNode(2);
    node.ping('b', 0);
    node.ping('c', 251);
    assert.equal(node.monitor.isAlarming(), false);
    node.monitor.forget('b');
    assert.equal(node.verdict(), 'agrees');
    assert.equal(node.monitor.isAlarming(), true);
    node.ping('c', -251);
    assert.equal(node.monitor.isAlarming(), true);
    node.ping('c', 250);
    assert.equal(node.monitor.isAlarming(), false);
  });

  it('ignores an unreachable peer while enough others are live', () => {
    const node = new PingedNode(3);
    node.ping('b', 300);
    node.ping('c', 300);
    node.ping('d', 0);
    assert.equal(node.verdict(), 'agrees');
    node.monitor.forget('d');
    assert.equal(node.verdict(), 'apart');
  });

  it('still reports skew after its peers become unreachable', () => {
    const node = new PingedNode(3);
    for (const other of ['b', 'c', 'd']) node.ping(other, 300);
    for (const other of ['b', 'c', 'd']) node.monitor.forget(other);
    assert.equal(node.verdict(), 'apart');
  });

  it('does not trust it when successive peers each disagree', () => {
    const node = new PingedNode(2);
    node.ping('b', 3_600_000);
    node.monitor.forget('b');
    node.ping('c', 3_600_000);
    assert.equal(node.verdict(), 'apart');
  });

  it('trusts an agreeing clock, and one of two clocks only if both agree', () => {
    const node = new PingedNode(3);
    assert.equal(node.isConfirmedByMajority(), false);
    node.ping('b', 200);
    assert.equal(node.isConfirmedByMajority(), false);
    node.ping('c', -200);
    assert.equal(node.isConfirmedByMajority(), true);
    for (const other of ['b', 'c', 'd']) node.ping(other, 251);
    assert.equal(node.isConfirmedByMajority(), false);
    const oneOfTwo = new PingedNode(1);
    assert.equal(oneOfTwo.isConfirmedByMajority(), false);
    oneOfTwo.ping('b', 250);
    assert.equal(oneOfTwo.isConfirmedByMajority(), true);
    oneOfTwo.ping('b', -251);
    assert.deepEqual([oneOfTwo.verdict(), oneOfTwo.isConfirmedByMajority()], ['agrees', false]);
    assert.equal(new PingedNode(0).isConfirmedByMajority(), true);
  });
});

describe('ClockMonitor with slow links or missing peers', () => {
  it('allows half the round trip as uncertainty', () => {
    const node = new PingedNode(2);
    node.ping('b', 400, 300);
    assert.equal(node.isConfirmedByMajority(), true);
    node.ping('b', 401, 300);
    assert.equal(node.isConfirmedByMajority(), false);
  });

  it('does not let a slow sample hide skew that a fast sample proved', () => {
    const node = new PingedNode(2);
    node.ping('b', 300, 2);
    node.ping('b', 300, 400);
    assert.equal(node.isConfirmedByMajority(), false);
  });

  it('does not trust the median of three clocks that all disagree', () => {
    const node = new PingedNode(2);
    node.ping('b', 60_000);
    node.ping('c', -60_000);
    assert.equal(node.monitor.isTrusted(node.now), false);
  });

  it('accepts a replica quorum for requests but not for garbage collection', () => {
    const node = new PingedNode(4);
    node.monitor.followRing(['a', 'b', 'c', 'd', 'e'], 3);
    node.ping('b', 0);
    assert.equal(node.monitor.isTrusted(node.now), false, 'other peers may still answer');
    node.pass(1_500);
    assert.deepEqual(
      [node.monitor.isTrusted(node.now), node.isConfirmedByMajority()],
      [true, false],
    );
  });

  it('ignores nodes that have left the ring', () => {
    const node = new PingedNode(2);
    node.ping('b', 0);
    node.monitor.followRing(['a', 'c', 'd'], 3);
    assert.equal(node.verdict(), 'uncompared');
  });
});
