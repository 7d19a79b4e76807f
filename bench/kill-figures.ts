import { LatencyHistogram } from '../src/cli/bench/latency-histogram.ts';
import type { ThreadOutcome } from './load-spec.ts';
import { median } from './median.ts';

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
  /** Of calls made at least 2 s after the kill. */
  readonly p99MsAfter: number;
}

const tenthMs = 100;
const windowTenths = 5;
const recoveredPart = 0.9;

/**
 * Computes the drop in throughput and the recovery time.
 *
 * @param perTenth successful calls per 100 ms.
 * @param durationMs length of the phase; the node was killed halfway through.
 */
export function killThroughput(
  perTenth: readonly number[],
  durationMs: number,
): Omit<KillFigures, 'p99MsBefore' | 'p99MsAfter'> {
  const killedAt = Math.floor(durationMs / 2 / tenthMs);
  const end = Math.floor(durationMs / tenthMs);
  const rateOf = (from: number, to: number) => {
    let sum = 0;
    for (let tenth = from; tenth < to; tenth++) sum += perTenth[tenth] ?? 0;
    return (sum * 1_000) / ((to - from) * tenthMs);
  };
  const perSecondBefore = rateOf(Math.floor(killedAt / 2), killedAt);
  const windows = Array.from({ length: Math.max(0, end - killedAt - windowTenths) }, (_none, at) =>
    rateOf(killedAt + 1 + at, killedAt + 1 + at + windowTenths),
  );
  const isWell = (rate: number) => rate >= perSecondBefore * recoveredPart;
  const fellAt = windows.findIndex((rate) => !isWell(rate));
  const recoveredAt = windows.findIndex((rate, at) => at > fellAt && isWell(rate));
  return {
    perSecondBefore,
    perSecondLowest: Math.min(...windows),
    recoveredAfterMs: recoveredMs(fellAt, recoveredAt),
  };
}

function recoveredMs(fellAt: number, recoveredAt: number): number | undefined {
  if (fellAt === -1) return 0;
  return recoveredAt === -1 ? undefined : (recoveredAt + 1) * tenthMs;
}

/** Medians over the rounds. */
export function medianKill(kills: readonly KillFigures[]): KillFigures | undefined {
  if (kills.length === 0) return undefined;
  const of = (figure: (kill: KillFigures) => number) => median(kills.map(figure));
  const never = Number.POSITIVE_INFINITY;
  const recoveredAfterMs = of((kill) => kill.recoveredAfterMs ?? never);
  return {
    perSecondBefore: of(({ perSecondBefore }) => perSecondBefore),
    perSecondLowest: of(({ perSecondLowest }) => perSecondLowest),
    recoveredAfterMs: Number.isFinite(recoveredAfterMs) ? recoveredAfterMs : undefined,
    p99MsBefore: of(({ p99MsBefore }) => p99MsBefore),
    p99MsAfter: of(({ p99MsAfter }) => p99MsAfter),
  };
}

/** @param durationMs of the phase; the node was killed half-way. */
export function killFiguresOf(outcome: ThreadOutcome, durationMs: number): KillFigures {
  return {
    ...killThroughput(outcome.perTenth, durationMs),
    p99MsBefore: LatencyHistogram.sum([outcome.before]).percentileMs(0.99),
    p99MsAfter: LatencyHistogram.sum([outcome.after]).percentileMs(0.99),
  };
}
