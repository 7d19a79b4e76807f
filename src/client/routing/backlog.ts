/**
 * Client-side load shedding for one node: predicts whether another call would miss its deadline.
 *
 * Without shedding, every call to an overloaded node waits until just before its deadline, and some
 * complete after their callers have given up. A call is therefore rejected immediately if the calls
 * ahead of it would use more than half of its remaining time, estimated from their number and the
 * node's response rate. That margin lets the node slow to half its speed and still meet the
 * deadline.
 *
 * The response rate reflects capacity only while the node is saturated. As in CoDel (Nichols and
 * Jacobson 2012), queueing delay is the evidence of saturation: nothing is rejected unless the
 * latest delay, excluding the round trip, exceeds a quarter of the new call's time. This admits
 * bursts.
 *
 * A call can also be slow because the node waits for distant replicas. Unlike a queue, that does not
 * delay every call, so while few calls are pending, the delay is that of the fastest recent call.
 */
export class Backlog {
  /** The lowest latency seen, which approximates the network round trip. */
  #latencyMsMin: number;
  /** Latency of the latest call, including queueing. */
  #waitedMs = 0;
  /** The lowest latencies of the current and the previous rate sample. */
  #fastestMs = Number.POSITIVE_INFINITY;
  #fastestBeforeMs = Number.POSITIVE_INFINITY;
  #responsesPerMs: number | undefined;
  /** Start of the current rate sample. */
  #sinceMs: number | undefined;
  #responses = 0;

  /** @param roundTripMs latency of the connection's first call. */
  constructor(roundTripMs: number) {
    this.#latencyMsMin = roundTripMs;
  }

  /**
   * Records a batch of responses, including those to abandoned calls.
   *
   * @param waitedMs latency of one of the calls, including queueing; `undefined` if all were
   * abandoned.
   * @param pending number of calls still outstanding.
   */
  noteResponse(
    responses: number,
    waitedMs: number | undefined,
    pending: number,
    nowMs: number,
  ): void {
    if (waitedMs !== undefined) {
      this.#latencyMsMin = Math.min(this.#latencyMsMin, waitedMs);
      this.#waitedMs = waitedMs;
      this.#fastestMs = Math.min(this.#fastestMs, waitedMs);
    }
    if (pending < pendingMin) this.clear();
    else this.#count(responses, nowMs);
  }

  /** Records an abandoned call, whose wait also counts as a latency sample. */
  givenUp(waitedMs: number): void {
    this.#waitedMs = waitedMs;
  }

  /** Resets the estimates once the backlog has drained. */
  clear(): void {
    this.#waitedMs = 0;
    this.#responsesPerMs = undefined;
    this.#sinceMs = undefined;
  }

  /**
   * @param withinMs time left until the new call's deadline.
   * @param pending number of calls ahead of it, including abandoned ones.
   */
  isTooLongFor(withinMs: number, pending: number): boolean {
    if (pending < pendingMin) return false;
    const latencyMs =
      pending < manyPending && withinMs > shortTimeoutMsMax
        ? Math.min(this.#waitedMs, this.#fastestMs, this.#fastestBeforeMs)
        : this.#waitedMs;
    if (latencyMs - this.#latencyMsMin <= withinMs * saturationFraction) return false;
    return this.waitMs(pending) > withinMs * waitFractionMax;
  }

  /** Estimated time to drain `pending` calls; 0 until the response rate is known. */
  waitMs(pending: number): number {
    return this.#responsesPerMs === undefined ? 0 : pending / this.#responsesPerMs;
  }

  #count(responses: number, nowMs: number): void {
    if (this.#sinceMs === undefined) return this.#startSample(nowMs);
    this.#responses += responses;
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs < sampleMsMin || this.#responses < sampleResponsesMin) return;
    const perMs = this.#responses / elapsedMs;
    const before = this.#responsesPerMs ?? perMs;
    this.#responsesPerMs = before + (perMs - before) * weight;
    this.#startSample(nowMs);
  }

  #startSample(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.#responses = 0;
    this.#fastestBeforeMs = this.#fastestMs;
    this.#fastestMs = Number.POSITIVE_INFINITY;
  }
}

const waitFractionMax = 1 / 2;
/** Below `waitFractionMax`, so that saturation is detected before that limit is reached. */
const saturationFraction = 1 / 4;
/** With fewer outstanding calls, the estimate is too coarse to use. */
const pendingMin = 16;
/** With this many calls or so little time, waiting for a whole slow sample would admit too many more. */
const manyPending = 512;
const shortTimeoutMsMax = 1_000;
/** Spans several response batches, which a busy node sends every 10 to 50 ms. */
const sampleMsMin = 100;
/** Keeps the sampling error near 25% for slow nodes. */
const sampleResponsesMin = 16;
/** EWMA weight: follows a lasting change within a second but smooths out a short stall. */
const weight = 1 / 4;
