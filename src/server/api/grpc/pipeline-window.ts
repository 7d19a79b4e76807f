import type { CapacityLimits } from '../../../base/capacity-limits.ts';

/**
 * Limits the calls and bytes that one pipeline holds, from reading a call until its response is
 * sent. A response's size is unknown in advance, so each call reserves a decaying maximum of recent
 * sizes. Otherwise a client could exhaust memory by requesting thousands of large values without
 * reading them.
 */
export class PipelineWindow {
  readonly #capacity: CapacityLimits;
  #calls = 0;
  #bytes = 0;
  #expectedBytes: number;

  constructor(capacity: CapacityLimits) {
    this.#capacity = capacity;
    this.#expectedBytes = Math.ceil(capacity.pipelineBytesMax / firstCallsMax);
  }

  /** Whether another call may start. */
  get hasCapacity(): boolean {
    const { pipelineCallsMax, pipelineBytesMax } = this.#capacity;
    return this.#calls < pipelineCallsMax && this.#bytes < pipelineBytesMax;
  }

  /** Bytes held after reserving for one more response. */
  get nextBytes(): number {
    return this.#bytes + this.#expectedBytes;
  }

  /** Admits a call and returns the bytes reserved for it. */
  take(callBytes: number): number {
    const bytes = callBytes + this.#expectedBytes;
    this.#calls++;
    this.#bytes += bytes;
    return bytes;
  }

  /** Replaces the reservation from {@link take} with the actual response size. */
  noteResponse(reserved: number, bytes: number): void {
    this.#bytes += bytes - reserved;
    const decayed = this.#expectedBytes * decayFactor;
    this.#expectedBytes = Math.max(bytes, Math.floor(decayed));
  }

  /** Releases responses that have been sent. */
  release(calls: number, bytes: number): void {
    this.#calls -= calls;
    this.#bytes -= bytes;
  }
}

/** How many calls fit until real response sizes are known. */
const firstCallsMax = 64;
const decayFactor = 0.95;
