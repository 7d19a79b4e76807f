/**
 * Paces a burst of calls to one node, by holding back those that the node could not finish in time.
 *
 * Sending the whole burst is harmful: a write that times out on the node has an unknown outcome,
 * whereas one that times out here was not applied. One concurrency limit for all calls fails too,
 * because the queueing delay that a call can afford depends on its deadline.
 *
 * So the first calls of a burst measure the node's throughput. A further call is sent only if queueing
 * on the node would take at most half of its spare time: the time until its deadline, less the minimum
 * latency. That minimum estimates the latency without queueing, so a slow disk or link does not count
 * as a queue. `#mayStart` has the formula and its exceptions.
 *
 * Invariants: no call is sent after its deadline. A lane with nothing in flight admits any call that
 * has time left, so a node that recovers is noticed. See docs/adr/0030-client-pacing.md.
 */

import { Queue } from '../../base/queue.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { CallAttempt } from './call-attempt.ts';
import { MinLatency } from './min-latency.ts';

/** Dependencies of a `Lane`. */
export interface LaneInit {
  readonly clock: Clock;
  /** The estimated network round trip to the node. */
  readonly roundTripMs: () => number;
  readonly send: (attempt: CallAttempt) => void;
}

/** A sample justifies at most this many calls in flight for each response that it counted. */
const growthMax = 8;
/** An older sample is ignored, because the node may have become slower. */
const sampleAgeMsMax = 1_000;
/** A call whose timeout is under this many minimum latencies has no time to wait for a sample. */
const roundsMin = 3;

/** Paces one class of calls, such as reads or plain writes. A `NodeGate` has one lane per class. */
export class Lane {
  readonly #init: LaneInit;
  readonly #inFlightInitial: number;
  /** Held calls, oldest first. An abandoned call stays until it reaches either end of the queue. */
  readonly #queue = new Queue<CallAttempt>();
  readonly #minLatency = new MinLatency();
  /**
   * Until this time, the minimum latency expires only if nothing is in flight. Otherwise a sample
   * from within a burst would replace it, and the burst's own queue would look like a slow disk.
   */
  #keepMinUntilMs = 0;
  #held = 0;
  #inFlight = 0;
  /** Successful responses so far. Each call records this count in `responsesBefore` when it is sent. */
  #responses = 0;
  /**
   * The throughput sample, from the call that succeeded last: the responses that arrived while it was
   * in flight, including its own; its latency; and the time of its response.
   */
  readonly #sample = { responses: 0, latencyMs: 0, atMs: Number.NEGATIVE_INFINITY };

  /** @param inFlightInitial the calls in flight that need no evidence of throughput. */
  constructor(init: LaneInit, inFlightInitial: number) {
    this.#init = init;
    this.#inFlightInitial = inFlightInitial;
  }

  /** The number of calls that are held back. */
  get held(): number {
    return this.#held;
  }

  /** Sends or holds a call. The caller must {@link release} it when the attempt ends. */
  add(attempt: CallAttempt): void {
    const { queuedAtMs: nowMs, deadlineMs } = attempt;
    attempt.lane = this;
    attempt.responsesBefore = undefined;
    if (this.#inFlight === 0 || nowMs >= this.#keepMinUntilMs) {
      this.#minLatency.expire();
      this.#keepMinUntilMs = deadlineMs;
    }
    if (this.#held === 0 && this.#mayStart(attempt, nowMs)) return this.#start(attempt, nowMs);
    // A held call may be sent at its deadline, and then take as long again.
    this.#keepMinUntilMs = Math.max(this.#keepMinUntilMs, deadlineMs + (deadlineMs - nowMs));
    this.#queue.push(attempt);
    this.#held++;
    this.#sendHeld(nowMs);
  }

  /** @param respondedAtMs when the node reported success; `undefined` if it did not. */
  release(attempt: CallAttempt, respondedAtMs?: number): void {
    const { responsesBefore } = attempt;
    attempt.lane = undefined;
    // A call without `responsesBefore` was never sent.
    if (responsesBefore === undefined) this.#held--;
    else this.#inFlight--;
    if (responsesBefore !== undefined && respondedAtMs !== undefined) {
      const sample = this.#sample;
      sample.responses = ++this.#responses - responsesBefore;
      sample.latencyMs = respondedAtMs - attempt.admittedAtMs;
      sample.atMs = respondedAtMs;
      this.#minLatency.add(sample.latencyMs);
    }
    if (!this.#queue.isEmpty) this.#sendHeld(respondedAtMs ?? this.#init.clock.monotonicMs());
  }

  /** Removes and returns the calls that are held back. */
  takeHeld(): readonly CallAttempt[] {
    const held = this.#queue.takeAll().filter(({ lane }) => lane === this);
    for (const attempt of held) attempt.lane = undefined;
    this.#held = 0;
    return held;
  }

  #sendHeld(nowMs: number): void {
    const queue = this.#queue;
    while (this.#mayLeave(queue.oldest, nowMs)) this.#leave(queue.shift(), nowMs);
    // The oldest call may have too little time left, which must not stop newer ones.
    while (this.#inFlight < this.#inFlightInitial && this.#mayLeave(queue.newest, nowMs)) {
      this.#leave(queue.pop(), nowMs);
    }
  }

  /** Whether a call may leave the queue: it was abandoned, which cleared its `lane`, or it may start. */
  #mayLeave(attempt: CallAttempt | undefined, nowMs: number): boolean {
    return attempt !== undefined && (attempt.lane !== this || this.#mayStart(attempt, nowMs));
  }

  /** Sends a call that has left the queue, unless it was abandoned. */
  #leave(attempt: CallAttempt | undefined, nowMs: number): void {
    if (attempt?.lane !== this) return;
    this.#held--;
    this.#start(attempt, nowMs);
  }

  /**
   * Whether a call may be sent now. The calls in flight must be fewer than the greatest of three limits:
   *
   * - One, so that the lane keeps probing the node.
   * - `inFlightInitial`, scaled by the share of the call's timeout that is still spare.
   * - `measured`. In the sample, `responses` calls caused a queueing delay of `latencyMs - minMs`. The
   *   delay is taken as proportional to the calls in flight, so `growth` times as many calls would use
   *   half of the spare time. For example, 100 responses with a delay of 50 ms allow 400 calls in
   *   flight if 400 ms are spare.
   */
  #mayStart({ deadlineMs, queuedAtMs }: CallAttempt, nowMs: number): boolean {
    const timeoutMs = deadlineMs - queuedAtMs;
    const leftMs = deadlineMs - nowMs;
    if (leftMs <= 0) return false;
    // A call that has just arrived is sent if it is among the first, or has no time to await a sample.
    if (nowMs === queuedAtMs) {
      if (this.#inFlight < this.#inFlightInitial) return true;
      // The round trip understates a call's latency, so it needs a margin of one more round.
      if (timeoutMs < (roundsMin + 1) * this.#init.roundTripMs()) return true;
      if (timeoutMs < roundsMin * this.#minLatency.ms) return true;
    }
    const { responses, latencyMs, atMs } = this.#sample;
    const isMeasured = nowMs - atMs <= sampleAgeMsMax;
    const minMs = isMeasured ? this.#minLatency.ms : 0;
    const spareMs = leftMs - minMs;
    const growth = Math.min(spareMs / 2 / Math.max(latencyMs - minMs, 1), growthMax);
    const measured = isMeasured ? responses * growth : 0;
    return this.#inFlight < Math.max(1, (this.#inFlightInitial * spareMs) / timeoutMs, measured);
  }

  #start(attempt: CallAttempt, nowMs: number): void {
    this.#inFlight++;
    attempt.admittedAtMs = nowMs;
    attempt.responsesBefore = this.#responses;
    this.#init.send(attempt);
  }
}
