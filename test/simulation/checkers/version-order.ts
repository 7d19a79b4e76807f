import { isLinearizable } from '../../../src/model/consistency-level.ts';
import { describeCall } from './call-lines.ts';
import type { Call } from './history.ts';

/**
 * A check fast enough for histories of any size. Versions order the writes, so a call at QUORUM or
 * ALL must never read or write an older version than an earlier call at those levels. A GC
 * threshold counts as the version of an absent key.
 *
 * @returns one message for each call of one key that went backwards.
 */
export function backwardsIn(calls: readonly Call[]): string[] {
  const strong = calls.filter(({ level }) => isLinearizable(level));
  return compareWithNewest(strong, 'all', (call, earlier) =>
    isBehind(call, earlier) ? `${describeCall(call)} after ${describeCall(earlier)}` : [],
  );
}

/** Whether the version of `later` is too old, given that `earlier` ended before it started. */
export function isBehind(later: Call, earlier: Call): boolean {
  if (later.version === earlier.version) return later.kind !== 'get';
  return later.version < earlier.version;
}

/**
 * Visits successful calls with a known version in start order. Compares each with the
 * highest-versioned call that ended before it, either overall or per kind and level.
 */
export function compareWithNewest<Result>(
  calls: readonly Call[],
  of: 'all' | 'each class',
  compare: (call: Call, earlier: Call) => Result | readonly Result[],
): Result[] {
  const told = calls.filter(isTold);
  const byStart = told.toSorted((left, right) => left.startMs - right.startMs);
  const byEnd = told.toSorted((left, right) => endOf(left) - endOf(right));
  const newest = new Map<string, Call>();
  let ended = 0;
  return byStart.flatMap((call) => {
    for (let other = byEnd[ended]; other && endOf(other) < call.startMs; other = byEnd[++ended]) {
      const name = of === 'all' ? of : `${other.kind} ${other.level}`;
      const before = newest.get(name);
      if (before === undefined || other.version > before.version) newest.set(name, other);
    }
    return [...newest.values()].flatMap((earlier) => compare(call, earlier));
  });
}

/** Whether a call's version is known. An absent result with no version means never written. */
function isTold({ kind, outcome, endMs, version, text, isVersionTold }: Call): boolean {
  if (outcome !== 'ok' || endMs === undefined || isVersionTold === false) return false;
  return version !== '' || (kind === 'get' && text === undefined);
}

function endOf({ endMs = Number.POSITIVE_INFINITY }: Call): number {
  return endMs;
}
