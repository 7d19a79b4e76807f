/**
 * Holds back the writes of a burst that one node could not finish before their deadlines.
 *
 * A write that times out in the client's queue was not applied. One that times out on the node has an
 * unknown outcome. The first writes of a burst therefore measure the node's throughput, and a further
 * write is sent only if queueing would take at most half of the time that it can spare. The lowest
 * recent latency tells queueing apart from a slow disk or link. The limit shrinks as the deadline
 * approaches, but one write is always sent, so that a node that recovers is noticed.
 *
 * Reads are not paced, because their timeouts leave nothing unknown. Each class of writes has its own
 * pacer, so that a bulk job or writes waiting for a failed replica cannot delay the renewal of a lock.
 */
import { Queue } from '../../base/queue.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { OutgoingRequest } from '../../wire/outgoing-request.ts';
import type { CallAttempt } from './call-attempt.ts';
import { needsAllReplicas } from './retry-policy.ts';

/** Dependencies of a `WritePacer`. */
export interface WritePacerInit {
  readonly clock: Clock;
  readonly roundTripMs: () => number;
  readonly send: (attempt: CallAttempt) => void;
}

/** The writes in flight that need no evidence of throughput. */
const inFlightInitial = 256;
/** A sample predicts little for more writes than this multiple of those that it covers. */
const growthMax = 8;
/** With a timeout of fewer round trips, measuring first would cost writes that can succeed. */
const roundTripsMin = 4;
/** After this time the node may have become slower. */
const sampleAgeMsMax = 1_000;

/** @returns the index of the request's pacer, or `undefined` for a read. */
export function writeClassOf({ kind, conditional, level }: OutgoingRequest): number | undefined {
  if (kind === 'get') return undefined;
  const condition = conditional === undefined ? 0 : conditional.version === undefined ? 1 : 2;
  return condition + (needsAllReplicas(level) ? 3 : 0);
}

/** Creates the pacers of one node, in the order of {@link writeClassOf}. */
export function pacersByClass(init: WritePacerInit): readonly WritePacer[] {
  return Array.from({ length: 6 }, () => new WritePacer(init));
}

/** Paces one class of writes to one node. */
export class WritePacer {
  readonly #init: WritePacerInit;
  /** Held writes, and abandoned ones that have not reached either end yet. */
  readonly #queue = new Queue<CallAttempt>();
  #held = 0;
  #inFlight = 0;
  #responses = 0;
  /** The responses that arrived while the latest write was in flight, and its latency. */
  readonly #sample = { responses: 0, latencyMs: 0, atMs: Number.NEGATIVE_INFINITY };
  /** The lowest latencies of the current and the previous period. */
  #fastestMs = 0;
  #fastestBeforeMs = 0;
  #periodEndMs = Number.NEGATIVE_INFINITY;

  constructor(init: WritePacerInit) {
    this.#init = init;
  }

  /** The number of writes that are held back. */
  get held(): number {
    return this.#held;
  }

  /** Sends or holds a write. The caller must {@link release} it when the attempt ends. */
  add(attempt: CallAttempt): void {
    const nowMs = attempt.queuedAtMs;
    attempt.pacer = this;
    attempt.responsesBefore = undefined;
    if (this.#held === 0 && this.#mayStart(attempt, nowMs)) return this.#start(attempt);
    this.#queue.push(attempt);
    this.#held++;
    this.#sendHeld(nowMs);
  }

  /** @param respondedAtMs when the node reported success; `undefined` if it did not. */
  release(attempt: CallAttempt, respondedAtMs?: number): void {
    const { responsesBefore } = attempt;
    attempt.pacer = undefined;
    if (responsesBefore === undefined) this.#held--;
    else this.#inFlight--;
    if (responsesBefore !== undefined && respondedAtMs !== undefined) {
      this.#sample.responses = ++this.#responses - responsesBefore;
      this.#noteLatency(attempt, respondedAtMs);
    }
    if (!this.#queue.isEmpty) this.#sendHeld(respondedAtMs ?? this.#init.clock.monotonicMs());
  }

  /** Removes and returns the writes that are held back. */
  takeHeld(): readonly CallAttempt[] {
    const held = this.#queue.takeAll().filter(({ pacer }) => pacer === this);
    for (const attempt of held) attempt.pacer = undefined;
    this.#held = 0;
    return held;
  }

  #noteLatency({ queuedAtMs, sentAtMs, deadlineMs }: CallAttempt, nowMs: number): void {
    const latencyMs = nowMs - sentAtMs;
    const wasIdle = nowMs - this.#sample.atMs > sampleAgeMsMax;
    if (wasIdle || nowMs >= this.#periodEndMs) {
      this.#fastestBeforeMs = wasIdle ? latencyMs : this.#fastestMs;
      this.#fastestMs = latencyMs;
      // A period outlasts a burst, whose own queue would otherwise pass for a slow disk.
      this.#periodEndMs = nowMs + deadlineMs - queuedAtMs;
    }
    this.#fastestMs = Math.min(this.#fastestMs, latencyMs);
    this.#sample.latencyMs = latencyMs;
    this.#sample.atMs = nowMs;
  }

  #sendHeld(nowMs: number): void {
    const queue = this.#queue;
    while (this.#mayLeave(queue.oldest, nowMs)) this.#leave(queue.shift());
    // The oldest write may have too little time left, which must not stop newer ones.
    while (this.#inFlight < inFlightInitial && this.#mayLeave(queue.newest, nowMs)) {
      this.#leave(queue.pop());
    }
  }

  /** Whether a queued write was abandoned or can finish in time. */
  #mayLeave(attempt: CallAttempt | undefined, nowMs: number): boolean {
    return attempt !== undefined && (attempt.pacer !== this || this.#mayStart(attempt, nowMs));
  }

  #leave(attempt: CallAttempt | undefined): void {
    if (attempt?.pacer !== this) return;
    this.#held--;
    this.#start(attempt);
  }

  #mayStart({ deadlineMs, queuedAtMs }: CallAttempt, nowMs: number): boolean {
    const timeoutMs = deadlineMs - queuedAtMs;
    const leftMs = deadlineMs - nowMs;
    if (leftMs <= 0) return false;
    if (nowMs === queuedAtMs) {
      if (this.#inFlight < inFlightInitial) return true;
      if (timeoutMs < roundTripsMin * this.#init.roundTripMs()) return true;
    }
    const { responses, latencyMs, atMs } = this.#sample;
    const isMeasured = nowMs - atMs <= sampleAgeMsMax;
    const fastestMs = isMeasured ? Math.min(this.#fastestMs, this.#fastestBeforeMs) : 0;
    const spareMs = leftMs - fastestMs;
    const growth = Math.min(spareMs / 2 / Math.max(latencyMs - fastestMs, 1), growthMax);
    const measured = isMeasured ? responses * growth : 0;
    return this.#inFlight < Math.max(1, (inFlightInitial * spareMs) / timeoutMs, measured);
  }

  #start(attempt: CallAttempt): void {
    this.#inFlight++;
    attempt.responsesBefore = this.#responses;
    this.#init.send(attempt);
  }
}
