import { LatencyHistogram } from '../../src/cli/bench/latency-histogram.ts';
import { median } from '../framework/median.ts';
import type { ThreadOutcome } from '../load/load-spec.ts';

/** Throughput and latency around the kill of one node halfway through a phase. */
export interface KillFigures {
  /** Successful calls per second in the second half of the period before the kill. */
  readonly perSecondBefore: number;
  /** The lowest throughput in any 500 ms window after the kill. */
  readonly perSecondLowest: number;
  /**
   * Time until the first 500 ms window in which throughput is back at 90% of its earlier rate. 0 if
   * throughput never fell below that; `undefined` if it never recovered.
   */
  readonly recoveredAfterMs: number | undefined;
  readonly p99MsBefore: number;
  /** Covers calls made at least 2 s after the kill. */
  readonly p99MsAfter: number;
}

const bucketMs = 100;
const windowBuckets = 5;
const recoveredShare = 0.9;

/**
 * Computes the drop in throughput and the recovery time.
 *
 * @param durationMs length of the phase; the node was killed halfway through.
 */
export function killThroughput(
  successesPer100Ms: readonly number[],
  durationMs: number,
): Omit<KillFigures, 'p99MsBefore' | 'p99MsAfter'> {
  const killedAt = Math.floor(durationMs / 2 / bucketMs);
  const end = Math.floor(durationMs / bucketMs);
  const rateOf = (from: number, to: number) => {
    let sum = 0;
    for (let bucket = from; bucket < to; bucket++) sum += successesPer100Ms[bucket] ?? 0;
    return (sum * 1_000) / ((to - from) * bucketMs);
  };
  const perSecondBefore = rateOf(Math.floor(killedAt / 2), killedAt);
  const windows = Array.from({ length: Math.max(0, end - killedAt - windowBuckets) }, (_none, at) =>
    rateOf(killedAt + 1 + at, killedAt + 1 + at + windowBuckets),
  );
  const isRecovered = (rate: number) => rate >= perSecondBefore * recoveredShare;
  const fellAt = windows.findIndex((rate) => !isRecovered(rate));
  const recoveredAt = windows.findIndex((rate, at) => at > fellAt && isRecovered(rate));
  return {
    perSecondBefore,
    perSecondLowest: Math.min(...windows),
    recoveredAfterMs: recoveredMs(fellAt, recoveredAt),
  };
}

function recoveredMs(fellAt: number, recoveredAt: number): number | undefined {
  if (fellAt === -1) return 0;
  return recoveredAt === -1 ? undefined : (recoveredAt + 1) * bucketMs;
}

/** Medians over the rounds. */
export function medianKill(kills: readonly KillFigures[]): KillFigures | undefined {
  if (kills.length === 0) return undefined;
  const medianBy = (figure: (kill: KillFigures) => number) => median(kills.map(figure));
  const never = Number.POSITIVE_INFINITY;
  const recoveredAfterMs = medianBy((kill) => kill.recoveredAfterMs ?? never);
  return {
    perSecondBefore: medianBy(({ perSecondBefore }) => perSecondBefore),
    perSecondLowest: medianBy(({ perSecondLowest }) => perSecondLowest),
    recoveredAfterMs: Number.isFinite(recoveredAfterMs) ? recoveredAfterMs : undefined,
    p99MsBefore: medianBy(({ p99MsBefore }) => p99MsBefore),
    p99MsAfter: medianBy(({ p99MsAfter }) => p99MsAfter),
  };
}

/** @param durationMs length of the phase; the node was killed halfway through. */
export function killFiguresOf(outcome: ThreadOutcome, durationMs: number): KillFigures {
  return {
    ...killThroughput(outcome.successesPer100Ms, durationMs),
    p99MsBefore: LatencyHistogram.sum([outcome.before]).percentileMs(0.99),
    p99MsAfter: LatencyHistogram.sum([outcome.after]).percentileMs(0.99),
  };
}
