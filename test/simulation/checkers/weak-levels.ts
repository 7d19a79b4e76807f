import { isLinearizable } from '../../../src/model/consistency-level.ts';
import { describeCall } from './call-lines.ts';
import type { Call } from './history.ts';
import { compareWithNewest, isBehind } from './version-order.ts';

/**
 * A pair of non-overlapping calls that a linearizable register could not produce. Whether it is
 * allowed depends on their consistency levels (docs/develop/consistency.md).
 *
 * - staleRead: a get returns an older version than a previously acknowledged write.
 * - wentBack: a get returns an older version than an earlier get of an acknowledged write.
 * - flicker: like wentBack, but the write is still in flight or its outcome is uncertain.
 * - lostUpdate: an acknowledged write has an older version than an earlier call, so it has no
 *   effect.
 */
export interface Anomaly {
  readonly name: 'staleRead' | 'wentBack' | 'flicker' | 'lostUpdate';
  readonly earlier: Call;
  readonly later: Call;
}

export interface WeakLevelOptions {
  /** Whether a disk was lost. Writes acknowledged at ONE may then be missing. */
  readonly isDiskLost?: boolean;
  /** When it was last lost, if that is known. The calls that start later are not affected. */
  readonly lostAtMs?: number;
}

/** Whether a replica may have lost what it stored or served for a call. */
export function isExposedToLoss(
  { startMs }: Call,
  { isDiskLost = false, lostAtMs = Number.POSITIVE_INFINITY }: WeakLevelOptions,
): boolean {
  return isDiskLost && startMs <= lostAtMs;
}

/** Compares each call of one key with the newest preceding call of every kind and level. */
export function anomaliesIn(calls: readonly Call[]): Anomaly[] {
  const endsMs = new Map(
    calls.flatMap(({ kind, outcome, version, endMs }) =>
      kind !== 'get' && outcome === 'ok' && endMs !== undefined ? [[version, endMs]] : [],
    ),
  );
  const nameOf = (earlier: Call, later: Call): Anomaly['name'] => {
    if (later.kind !== 'get') return 'lostUpdate';
    if (earlier.kind !== 'get') return 'staleRead';
    const endMs = endsMs.get(earlier.version) ?? Number.POSITIVE_INFINITY;
    return endMs < later.startMs ? 'wentBack' : 'flicker';
  };
  return compareWithNewest(calls, 'each class', (later, earlier) =>
    isBehind(later, earlier) ? { name: nameOf(earlier, later), earlier, later } : [],
  );
}

/**
 * Whether the consistency levels allow an anomaly. None is allowed between calls at QUORUM or ALL.
 * Every get must see a write at ALL, and a get at ALL must see every acknowledged write. Anything
 * else is allowed until the replicas converge.
 */
export function isAdmitted(
  { name, earlier, later }: Anomaly,
  options: WeakLevelOptions = {},
): boolean {
  const isStrong = isLinearizable(earlier.level);
  if (isStrong && isLinearizable(later.level)) return false;
  if (name !== 'staleRead') return true;
  if (earlier.level === 'ALL') return false;
  return later.level !== 'ALL' || (isExposedToLoss(earlier, options) && earlier.level === 'ONE');
}

/** One message for each forbidden anomaly of one key that involves a weak level. */
export function brokenWeakPromisesIn(calls: readonly Call[], options?: WeakLevelOptions): string[] {
  return anomaliesIn(calls)
    .filter(({ earlier, later }) => [earlier, later].some(({ level }) => !isLinearizable(level)))
    .filter((anomaly) => !isAdmitted(anomaly, options))
    .map(
      ({ name, earlier, later }) =>
        `${name}: ${describeCall(later)} after ${describeCall(earlier)}`,
    );
}
