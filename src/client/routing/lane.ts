import { Queue } from '../../base/queue.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { CallAttempt } from './call-attempt.ts';
import { MinLatency } from './min-latency.ts';

/** Dependencies of a `Lane`. */
export interface LaneInit {
  readonly clock: Clock;
  readonly roundTripMs: () => number;
  readonly send: (attempt: CallAttempt) => void;
}

/** A sample predicts little for more calls than this multiple of those that it covers. */
const growthMax = 8;
/** After this time the node may have become slower. */
const sampleAgeMsMax = 1_000;
/** If the timeout is shorter than this many calls, those that wait for a measurement finish too late. */
const roundsMin = 3;

/**
 * Paces one class of calls in a `NodeGate`. The first calls of a burst measure the node's throughput,
 * and a further call is sent only if queueing would take at most half of the time that it can spare. The
 * minimum latency tells queueing apart from a slow disk or link. The limit shrinks as the deadline
 * approaches, but one call is always sent, so that a node that recovers is noticed.
 */
export class Lane {
  readonly #init: LaneInit;
  readonly #inFlightInitial: number;
  /** Held calls, and abandoned ones that have not reached either end yet. */
  readonly #queue = new Queue<CallAttempt>();
  readonly #minLatency = new MinLatency();
  /** The minimum outlasts a burst, whose own queue would otherwise pass for a slow disk. */
  #keepMinUntilMs = 0;
  #held = 0;
  #inFlight = 0;
  #responses = 0;
  /** The responses that arrived while the latest call was in flight, and its latency. */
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

  /** Whether a queued call was abandoned or can finish in time. */
  #mayLeave(attempt: CallAttempt | undefined, nowMs: number): boolean {
    return attempt !== undefined && (attempt.lane !== this || this.#mayStart(attempt, nowMs));
  }

  #leave(attempt: CallAttempt | undefined, nowMs: number): void {
    if (attempt?.lane !== this) return;
    this.#held--;
    this.#start(attempt, nowMs);
  }

  #mayStart({ deadlineMs, queuedAtMs }: CallAttempt, nowMs: number): boolean {
    const timeoutMs = deadlineMs - queuedAtMs;
    const leftMs = deadlineMs - nowMs;
    if (leftMs <= 0) return false;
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
