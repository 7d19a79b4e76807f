import { clockAtMs, clockToMs } from '../../model/version.ts';

/**
 * Makes the clocks of new versions, each greater than every clock it has made or seen. Pure:
 * callers pass the time in.
 *
 * The danger of a hybrid clock is that it believes the others: one node an hour ahead would drag
 * all nodes along and freeze every key it wrote for an hour. So this clock ignores anything more
 * than 500 ms ahead of the time, and makes no version further ahead than that.
 */

/** How far ahead of its own time a node accepts or makes versions. */
export const clockDriftMsMax = 500;

export class HybridClock {
  #last: bigint;
  readonly #timeMsMin: () => number;

  /**
   * @param ceiling an upper bound on all clocks made before; 0 if there were none.
   * @param timeMsMin lower bound for {@link timeAt}.
   */
  constructor(ceiling = 0n, timeMsMin: () => number = () => 0) {
    this.#last = ceiling;
    this.#timeMsMin = timeMsMin;
  }

  /** The highest clock made or observed. */
  get last(): bigint {
    return this.#last;
  }

  /**
   * The version clock: the time against which versions and ballots are made and checked. It equals
   * the wall time, except after a backward correction of the cluster's clocks.
   */
  timeAt(realtimeMs: number): number {
    return Math.max(realtimeMs, this.#timeMsMin());
  }

  /**
   * Takes note of a clock made elsewhere, unless it is too far ahead of `realtimeMs`.
   *
   * @returns whether it was within the limit.
   */
  observe(clock: bigint, realtimeMs: number): boolean {
    if (isTooFarAhead(clock, this.timeAt(realtimeMs))) return false;
    if (clock > this.#last) this.#last = clock;
    return true;
  }

  /**
   * Makes the next clock: greater than all made or observed, and not behind `realtimeMs`.
   *
   * @returns `undefined`, and nothing changes, if that would be too far ahead of `realtimeMs`.
   */
  next(realtimeMs: number): bigint | undefined {
    const timeMs = this.timeAt(realtimeMs);
    const physical = clockAtMs(timeMs);
    const next = physical > this.#last ? physical : this.#last + 1n;
    if (isTooFarAhead(next, timeMs)) return undefined;
    this.#last = next;
    return next;
  }
}

/** Whether a clock is more than the drift limit ahead of a time. */
export function isTooFarAhead(clock: bigint, realtimeMs: number): boolean {
  if (realtimeMs !== limitedMs) {
    limit = clockAtMs(Math.floor(realtimeMs) + clockDriftMsMax + 1);
    limitedMs = realtimeMs;
  }
  return clock >= limit;
}

/**
 * Whether a version is so far ahead that only a wrong clock can have made it. Up to a day ahead
 * nodes take each other's word for it, since their own clock may be the wrong one.
 */
export function isFromTheFuture(clock: bigint, realtimeMs: number): boolean {
  return clockToMs(clock) - realtimeMs > hearsayAheadMsMax;
}

const hearsayAheadMsMax = 24 * 60 * 60 * 1_000;

/** The last limit computed: many clocks in a row are compared with the same one. */
let limit = 0n;
let limitedMs = Number.NaN;
