/**
 * Limits the writes that a bulk job has in flight to what the link and the cluster handle with little
 * queueing, so that neither these writes nor the client's other calls time out.
 *
 * The window is adjusted after each round, that is, once a window's worth of writes has succeeded. It
 * follows the round's mean latency, because single writes vary with their replicas and with each fsync.
 */
export class BulkWindow {
  #bytes = bytesMin;
  #usedBytes = 0;
  #writes = 0;
  #round = { bytes: 0, writes: 0, totalMs: 0, wasFull: false };
  /** The mean latency without queueing. */
  #baseMs = Number.POSITIVE_INFINITY;

  get isFull(): boolean {
    return this.#usedBytes >= this.#bytes || this.#writes >= writesMax;
  }

  noteSent(bytes: number): void {
    this.#usedBytes += costOf(bytes);
    this.#writes++;
    this.#round.wasFull ||= this.#usedBytes >= this.#bytes;
  }

  /** @param latencyMs `undefined` if the write failed. */
  noteEnded(bytes: number, latencyMs: number | undefined): void {
    this.#usedBytes -= costOf(bytes);
    this.#writes--;
    if (latencyMs === undefined) return;
    const round = this.#round;
    round.bytes += costOf(bytes);
    round.writes++;
    round.totalMs += latencyMs;
    if (round.bytes < this.#bytes && round.writes < writesMax) return;
    this.#round = { bytes: 0, writes: 0, totalMs: 0, wasFull: false };
    this.#adjust(round.totalMs / round.writes, round.wasFull);
  }

  #adjust(meanMs: number, wasFull: boolean): void {
    // The smallest window causes hardly any queue, so its latency shows whether the cluster has slowed.
    this.#baseMs = this.#bytes === bytesMin ? meanMs : Math.min(this.#baseMs, meanMs);
    // The square root damps the change, whose effect shows only one round later.
    const factor = Math.sqrt((2 * this.#baseMs + delayMsMax) / meanMs);
    const bytes = this.#bytes * Math.min(factor, wasFull ? 2 : 1);
    this.#bytes = Math.min(Math.max(bytes, bytesMin), bytesMax);
  }
}

/** Enough to saturate a cluster. */
const writesMax = 512;
const bytesMin = 64 * 1024;
const bytesMax = 8 * 1024 * 1024;
const delayMsMax = 100;

/** A small write counts as 2 KiB, so the smallest window holds 32. */
function costOf(bytes: number): number {
  return Math.max(bytes, 2 * 1024);
}
