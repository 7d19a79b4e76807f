/** Checks the calls of `runOnce`, `claim` or `tryLock` for one name. No caller's job throws. */
import type { Call } from './history.ts';

export interface JobCall extends Pick<Call, 'client' | 'startMs' | 'outcome'> {
  readonly endMs: number;
  /** The result of this caller's job, which is unique; `undefined` if the job did not run. */
  readonly produced: string | undefined;
  /** When this caller's job started. */
  readonly ranAtMs?: number | undefined;
  /** The stored result that the call returned; `undefined` if another caller had the job, and for a lock. */
  readonly returned: string | undefined;
}

export type JobRecipe = 'runOnce' | 'claim' | 'tryLock';

/**
 * @param endOfLease the time by which a lease has ended that a finished call has left behind.
 * @returns one message per violation.
 */
export function brokenJobsIn(
  recipe: JobRecipe,
  calls: readonly JobCall[],
  endOfLease: (call: JobCall) => number = () => Infinity,
): string[] {
  const runs = calls.filter(({ produced }) => produced !== undefined);
  const completed = calls.filter(({ returned }) => returned !== undefined);
  const problems = calls.flatMap((call) => {
    const problem = problemOf(recipe, call, { calls, completed, endOfLease });
    return problem === undefined ? [] : `${call.client} from ${call.startMs} ms on ${problem}`;
  });
  // A claim whose lease is lost may run again.
  if (recipe === 'runOnce' && runs.length > 1) problems.push(`the job ran ${runs.length} times`);
  if (new Set(completed.map(({ returned }) => returned)).size > 1) {
    problems.push('callers received different results');
  }
  return problems;
}

interface JobHistory {
  readonly calls: readonly JobCall[];
  readonly completed: readonly JobCall[];
  readonly endOfLease: (call: JobCall) => number;
}

function problemOf(
  recipe: JobRecipe,
  call: JobCall,
  { calls, completed, endOfLease }: JobHistory,
): string | undefined {
  const { outcome, produced, ranAtMs = 0, returned, endMs } = call;
  if (produced !== undefined && outcome === 'failed') {
    return 'ran the job, but was told that nothing was applied';
  }
  if (completed.some((other) => other.endMs < ranAtMs)) return 'ran a job that was complete';
  if (outcome !== 'ok') return undefined;
  if (returned !== undefined) {
    const isProduced = calls.some((other) => other.produced === returned);
    return isProduced ? undefined : 'received a result that no job produced';
  }
  if (recipe === 'tryLock' && produced !== undefined) return undefined;
  const mayOwn = (other: JobCall) => {
    const mayHaveWritten = other.produced !== undefined || other.outcome === 'uncertain';
    if (recipe === 'runOnce') return mayHaveWritten;
    // A lease that is granted too late is released without running the job.
    return call.startMs <= (mayHaveWritten ? endOfLease(other) : other.endMs);
  };
  const hasOwner = calls.some((other) => other !== call && other.startMs <= endMs && mayOwn(other));
  return hasOwner ? undefined : 'was told that another caller had the job, but none had';
}
