import { MinLatency } from './min-latency.ts';

/** Enough to saturate a cluster. */
export const writesInFlightMax = 512;
/** Tolerated queueing delay. A renewal of the shortest lease times out after 325 ms. */
const delayMsMax = 100;

/**
 * A concurrency limit for work that can wait. It seeks the size at which the mean latency is twice its
 * minimum plus 100 ms, so that neither this work nor the client's other calls time out. Bulk jobs count
 * bytes, and recipes and pipelines count requests.
 *
 * The size changes once per round, that is, once a full limit's worth of writes has been measured,
 * because single writes vary with their replicas and with each fsync.
 */
export class AdaptiveLimit {
  readonly #sizeMin: number;
  readonly #sizeMax: number;
  readonly #targetMsMax: number;
  readonly #minLatency = new MinLatency();
  #size: number;
  #round = { cost: 0, writes: 0, totalMs: 0, wasFull: false };

  /** @param targetMsMax the highest mean latency to aim for. */
  constructor(sizeMin: number, sizeMax: number, targetMsMax: number, size = sizeMin) {
    this.#sizeMin = sizeMin;
    this.#sizeMax = sizeMax;
    this.#targetMsMax = targetMsMax;
    this.#size = size;
  }

  /** Whether more work may start beside `used`. The limit grows only after it has held work back. */
  hasRoom(used: number): boolean {
    this.#round.wasFull ||= used >= this.#size;
    return used < this.#size;
  }

  /** @param cost the write's share of the limit. */
  noteLatency(latencyMs: number, cost = 1): void {
    const round = this.#round;
    round.cost += cost;
    round.writes++;
    round.totalMs += latencyMs;
    if (round.cost < this.#size && round.writes < writesInFlightMax) return;
    this.#round = { cost: 0, writes: 0, totalMs: 0, wasFull: false };
    this.#adjust(round.totalMs / round.writes, round.wasFull);
  }

  #adjust(meanMs: number, wasFull: boolean): void {
    // The smallest size causes hardly any queue, so its latency shows whether the cluster has slowed.
    if (this.#size === this.#sizeMin) this.#minLatency.expire();
    this.#minLatency.add(meanMs);
    // The target has a cap, because the queues of other clients pass for a slow cluster.
    const targetMs = Math.min(2 * this.#minLatency.ms + delayMsMax, this.#targetMsMax);
    // The square root damps the change, whose effect shows only one round later.
    const size = this.#size * Math.min(Math.sqrt(targetMs / meanMs), wasFull ? 2 : 1);
    this.#size = Math.min(Math.max(size, this.#sizeMin), this.#sizeMax);
  }
}
