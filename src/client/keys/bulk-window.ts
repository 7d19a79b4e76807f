/**
 * Limits the writes that a bulk job has in flight to what the link and the cluster handle without
 * queueing, so that neither these writes nor the client's other calls time out. Like LEDBAT
 * (RFC 6817), the window grows while latency stays near its minimum, and shrinks otherwise.
 */
export class BulkWindow {
  /** In slots. A write takes one slot for each `slotBytes` of its value. */
  #size = sizeInitial;
  #used = 0;
  #latencyMsMin = Number.POSITIVE_INFINITY;

  get isFull(): boolean {
    return this.#used >= this.#size;
  }

  noteSent(bytes: number): void {
    this.#used += slotsOf(bytes);
  }

  /** @param latencyMs `undefined` if the write failed. */
  noteEnded(bytes: number, latencyMs: number | undefined): void {
    const slots = slotsOf(bytes);
    const wasInUse = this.#used >= this.#size / 2;
    const wasMinimal = this.#size === sizeMin && this.#used - slots < sizeMin;
    this.#used -= slots;
    if (latencyMs === undefined) return;
    // The smallest window causes no queue, so a higher latency means that the cluster has become slower.
    this.#latencyMsMin = wasMinimal ? latencyMs : Math.min(this.#latencyMsMin, latencyMs);
    if (latencyMs > this.#latencyMsMin + delayMsMax) {
      this.#size = Math.max(this.#size - slots / 2, sizeMin);
    } else if (wasInUse) this.#size = Math.min(this.#size + slots / 2, sizeMax);
  }
}

const sizeInitial = 16;
const sizeMin = 2;
/** Enough to saturate a cluster. */
const sizeMax = 512;
/** Limits the values in flight to about 8 MiB. */
const slotBytes = 16 * 1024;
/** Tolerated queueing delay. A renewal of the shortest lease times out after 325 ms. */
const delayMsMax = 150;

function slotsOf(bytes: number): number {
  return Math.max(1, Math.ceil(bytes / slotBytes));
}
