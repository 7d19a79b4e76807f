import { isPresent } from '../../../model/condition.ts';
import type { ConditionalRequest, ReadResult } from '../../../model/request.ts';
import { applyChange } from './change.ts';
import type { CachedBallot } from './prepare-core.ts';

/** The last conditional write of a key, and how many requests this node had had before anybody could see it. */
export interface LastWrite extends CachedBallot {
  readonly shownAt: number;
}

/**
 * What a conditional write finds that was in line before anybody could see the last one of its key. The moment
 * after that one lies within its own time, so if its condition did not hold then, that is a true answer, and nobody
 * has to be asked. A put that anybody had seen by then would have kept the last write from being the newest.
 *
 * @param arrival the number of the request.
 * @returns `undefined` if it has to ask.
 */
export function rejectFromLastWrite(
  { base, shownAt }: LastWrite,
  { change, level, attempt, requestId, isExplained, isInsisting }: ConditionalRequest,
  arrival: number,
  judgedAtMs: number | undefined,
): ReadResult | undefined {
  const { record, isWhole } = base;
  if (arrival > shownAt || record === undefined || !isWhole) return undefined;
  if (level !== 'QUORUM' || isExplained || change.kind !== 'write') return undefined;
  if (isInsisting === true) return undefined;
  // Whoever repeats a request wants to know what became of it.
  if (attempt !== undefined) return undefined;
  if (record.origin?.requestId === requestId) return undefined;
  // A value that has expired since was still there at that moment.
  if (record.value !== undefined && isPresent(record, judgedAtMs) !== true) return undefined;
  if (applyChange(change, base, judgedAtMs, undefined).kind !== 'unmet') return undefined;
  return { record, expireTimeMs: record.value?.expireTimeMs, explanation: undefined };
}
