import { defaultCapacity } from '../../base/capacity-limits.ts';

/**
 * Adaptive limit on the calls in flight on one pipeline.
 *
 * The window should be just large enough to keep the node busy. A call queued in the client can
 * still be rejected, rerouted, or failed as definitely not applied; a call queued on the node
 * cannot. Like TCP Vegas (Brakmo and Peterson 1995), the window shrinks while latency is elevated
 * and grows when it recovers. It starts at its maximum, so bursts see no slow start.
 */
export class InFlightWindow {
  readonly #sizeMax: number;
  readonly #sizeMin: number;
  #size: number;
  /** The lowest latency seen, which approximates the network round trip. */
  #latencyMsMin = Number.POSITIVE_INFINITY;
  #averageMs = 0;
  #steppedAtMs = 0;

  constructor({ pipelineCallsMax } = defaultCapacity) {
    // Half of what a node accepts on one stream, and a quarter of what it coordinates at once.
    this.#sizeMax = Math.ceil(pipelineCallsMax / 2);
    // A node that is slow because it waits for peers can still handle many concurrent calls.
    this.#sizeMin = Math.ceil(this.#sizeMax / 4);
    this.#size = this.#sizeMax;
  }

  /** Maximum number of calls in flight. */
  get size(): number {
    return this.#size;
  }

  /** Moving average of the response latency. */
  get latencyMs(): number {
    return this.#averageMs;
  }

  /** Records a latency sample. One per response message is enough. */
  noteResponse(ms: number, nowMs: number): void {
    this.#latencyMsMin = Math.min(this.#latencyMsMin, ms);
    this.#averageMs += (ms - this.#averageMs) / averagedOver;
    if (nowMs - this.#steppedAtMs < stepMs) return;
    this.#steppedAtMs = nowMs;
    const isLate = this.#averageMs - this.#latencyMsMin > delayMsMax;
    const size = isLate ? this.#size * shrinkFactor : this.#size / shrinkFactor;
    this.#size = Math.min(Math.max(Math.ceil(size), this.#sizeMin), this.#sizeMax);
  }
}

/** Queueing delay limit: an eighth of the default timeout, five times a busy node's latency. */
const delayMsMax = 250;
/** Lets the window shrink from its maximum to its minimum in under a second. */
const stepMs = 100;
const shrinkFactor = 0.8;
/** How many messages, roughly, the average covers. */
const averagedOver = 16;
