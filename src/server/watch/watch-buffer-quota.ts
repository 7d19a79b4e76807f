/**
 * The node-wide memory quota for undelivered watch events. A batch shared by several watchers
 * counts once.
 *
 * A watcher whose batch exceeds a quarter of the free quota must resume at another node. Stalled
 * clients therefore exhaust the quota only for large batches, and clients that keep reading are
 * unaffected. The quota evicts nothing: a watcher that does not fit ends only itself.
 */
export class WatchBufferQuota {
  readonly #held = new Map<object, { readonly bytes: number; holders: number }>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax = heldBytesMax) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds a reference to a batch. The caller must release it, whatever the result.
   *
   * @returns whether the batch fits the quota.
   */
  hold(batch: object, measure: () => number): boolean {
    let held = this.#held.get(batch);
    if (held === undefined) {
      held = { bytes: measure(), holders: 0 };
      this.#held.set(batch, held);
      this.#bytes += held.bytes;
    }
    held.holders++;
    const isAlone = held.bytes === this.#bytes;
    const freeBytes = this.#bytesMax - this.#bytes;
    return isAlone || held.bytes <= smallBytesMax || held.bytes * freeFactor <= freeBytes;
  }

  /** The size of a batch that is held; 0 for any other. */
  bytesOf(batch: object | undefined): number {
    return (batch && this.#held.get(batch)?.bytes) ?? 0;
  }

  /** Drops one reference to a batch. */
  release(batch: object | undefined): void {
    const held = batch && this.#held.get(batch);
    if (batch === undefined || held === undefined || --held.holders > 0) return;
    this.#held.delete(batch);
    this.#bytes -= held.bytes;
  }
}

/** Excludes encoded messages that are queued on sockets. */
export const heldBytesMax = 128 * 1024 * 1024;
/** Batches up to this size always fit. */
const smallBytesMax = 16 * 1024;
const freeFactor = 4;
