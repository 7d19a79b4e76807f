import { MinLatency } from './min-latency.ts';

/**
 * Scores a node for load balancing, as a cost in milliseconds. The cheapest node gets the next
 * call.
 *
 * The cost is a moving average of latency, in which a failure counts as a high latency. It decays
 * while the node is idle, so that a node that was slow or down is tried again. With calls
 * outstanding, the cost is at least the time since the last response; otherwise a frozen node would
 * receive calls until they timed out. This is Finagle's "peak EWMA", except that calls in flight
 * have little weight: a pipeline has many, and they must not divert traffic from a near node to a
 * slower, distant one.
 */
export class NodeScore {
  #averageMs = 0;
  #sampledAtMs = 0;
  /** The lowest latency since the latest probe, which approximates the network round trip. */
  readonly #roundTrip = new MinLatency();
  /** When the node last responded, or received a call while idle. */
  #silentSinceMs = 0;

  /** Resets the average to the latency of a new connection's first call. */
  connected(latencyMs: number, nowMs: number): void {
    this.#averageMs = latencyMs;
    this.noteProbe(latencyMs);
    this.#sampledAtMs = nowMs;
  }

  /** Records a latency sample. */
  noteResponse(latencyMs: number, nowMs: number): void {
    const averageMs = this.#decayedMs(nowMs);
    this.#roundTrip.add(latencyMs);
    this.#averageMs = averageMs + weight * (latencyMs - averageMs);
    this.#sampledAtMs = nowMs;
    this.#silentSinceMs = nowMs;
  }

  /** Records the latency of a probe, so that a link that has become slow is not taken for frozen. */
  noteProbe(latencyMs: number): void {
    this.#roundTrip.expire();
    this.#roundTrip.add(latencyMs);
  }

  /** Penalizes a connection failure or a node-specific error. */
  failed(nowMs: number): void {
    this.#averageMs = Math.max(this.#decayedMs(nowMs), failureMs);
    this.#sampledAtMs = nowMs;
    this.#silentSinceMs = nowMs;
  }

  /** Restarts the silence period, after any response or when an idle node receives a call. */
  heard(nowMs: number): void {
    this.#silentSinceMs = nowMs;
  }

  get roundTripMs(): number {
    return this.#roundTrip.ms;
  }

  get silentSinceMs(): number {
    return this.#silentSinceMs;
  }

  /** How long a silence must last to be unusual for this node. */
  get silenceMsMax(): number {
    const usualMs = Math.max(silenceMsMin, 2 * this.roundTripMs, this.#averageMs * silenceFactor);
    return Math.min(usualMs, this.probeMsMax);
  }

  /** How long a probe may take, however slow the node's calls are. */
  get probeMsMax(): number {
    return probeDelayMsMax + this.roundTripMs;
  }

  /** @param outstanding number of calls without a response, including abandoned ones. */
  costMs(outstanding: number, nowMs: number): number {
    const silentMs = outstanding === 0 ? 0 : nowMs - this.#silentSinceMs;
    const latencyMs = Math.max(this.#decayedMs(nowMs), silentMs, costMsMin);
    return latencyMs * (1 + outstanding / outstandingToDoubleCost);
  }

  #decayedMs(nowMs: number): number {
    const idleMs = nowMs - this.#sampledAtMs - decayAfterMs;
    return idleMs <= 0 ? this.#averageMs : this.#averageMs * 0.5 ** (idleMs / halfLifeMs);
  }
}

const weight = 0.1;
const failureMs = 500;
/** Spreads calls over nodes that have not been measured yet. */
const costMsMin = 0.05;
const outstandingToDoubleCost = 64;
const decayAfterMs = 500;
const silenceMsMin = 50;
const silenceFactor = 4;
/** A verdict takes two such periods, which is a quarter of the default timeout. */
const probeDelayMsMax = 250;
const halfLifeMs = 1_000;
