/**
 * How well a node answers, as a cost in milliseconds; the cheapest node gets the next call.
 *
 * The cost is a moving average of the measured latency, and a failure counts as a long latency. It
 * fades while the node gets no calls, so that one that was slow or down is tried again. A node that
 * owes answers costs at least as much as it has been silent for, or a frozen node would get calls
 * until they time out. This is "peak EWMA" from Finagle, except that calls in flight weigh little: a
 * pipeline has many of them, and they must not go to a far node when a near one is faster.
 */
export class NodeScore {
  #averageMs = 0;
  #sampledAtMs = 0;
  /** When the node last answered, or became busy. */
  #silentSinceMs = 0;

  /** A new connection, whose first answer took this long. What was measured before is forgotten. */
  connected(latencyMs: number, nowMs: number): void {
    this.#averageMs = latencyMs;
    this.#sampledAtMs = nowMs;
  }

  /** An answer took this long. */
  answered(latencyMs: number, nowMs: number): void {
    const averageMs = this.#fadedMs(nowMs);
    this.#averageMs = averageMs + weight * (latencyMs - averageMs);
    this.#sampledAtMs = nowMs;
    this.#silentSinceMs = nowMs;
  }

  /** The connection broke, or the node does not serve. */
  failed(nowMs: number): void {
    this.#averageMs = Math.max(this.#fadedMs(nowMs), failureMs);
    this.#sampledAtMs = nowMs;
    this.#silentSinceMs = nowMs;
  }

  /** It gets a call while it owes no others, or has answered callers that have given up. */
  heard(nowMs: number): void {
    this.#silentSinceMs = nowMs;
  }

  get silentSinceMs(): number {
    return this.#silentSinceMs;
  }

  /** For how long it rarely says nothing while it owes answers. */
  get patienceMs(): number {
    return Math.max(patienceMsMin, this.#averageMs * patienceTimes);
  }

  /** @param owed how many answers it owes, wanted or not. */
  costMs(owed: number, nowMs: number): number {
    const silentMs = owed === 0 ? 0 : nowMs - this.#silentSinceMs;
    const answerMs = Math.max(this.#fadedMs(nowMs), silentMs, leastMs);
    return answerMs * (1 + owed / owedThatDoubles);
  }

  #fadedMs(nowMs: number): number {
    const idleMs = nowMs - this.#sampledAtMs - fadeAfterMs;
    return idleMs <= 0 ? this.#averageMs : this.#averageMs * 0.5 ** (idleMs / halfLifeMs);
  }
}

const weight = 0.1;
const failureMs = 500;
/** Spreads calls over nodes that have not been measured yet. */
const leastMs = 0.05;
const owedThatDoubles = 64;
const fadeAfterMs = 500;
const patienceMsMin = 50;
const patienceTimes = 4;
const halfLifeMs = 1_000;
