/**
 * A hybrid logical clock, which orders versions and stays readable as a time. Wall time alone
 * cannot order them, because it repeats and steps backward. Pure: callers pass the time in.
 *
 * Without a bound, one node that is an hour ahead would advance every other clock and block the
 * keys that it wrote for an hour. This clock therefore neither observes nor issues values more than
 * 500 ms ahead of the version clock (see `timeAt`). Only `raiseTo` and the constructor accept greater
 * values.
 *
 * Invariant: each new value exceeds all values issued or observed. See
 * docs/adr/0002-hybrid-clock-versions.md.
 */

import { clockAtMs, clockToMs } from '../../model/version.ts';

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
    this.raiseTo(clock);
    return true;
  }

  /** Ensures that all later clocks exceed `clock`, even if it is too far ahead to issue any yet. */
  raiseTo(clock: bigint): void {
    if (clock > this.#last) this.#last = clock;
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
 * Whether a version is more than a day ahead. Up to that limit a replica trusts the sender, because
 * its own clock may be the wrong one.
 */
export function isFromTheFuture(clock: bigint, realtimeMs: number): boolean {
  return clockToMs(clock) - realtimeMs > unverifiedAheadMsMax;
}

const unverifiedAheadMsMax = 24 * 60 * 60 * 1_000;

/** Caches the last limit, since consecutive calls usually pass the same time. */
let limit = 0n;
let limitedMs = Number.NaN;
