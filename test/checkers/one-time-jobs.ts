/** Checks the calls of `runOnce` or `claim` for one name. No caller's job throws. */
import { leaseMsMin } from '../../src/locks/grant.ts';
import { expiryGraceMs } from './expiry.ts';
import type { Call } from './history.ts';

export interface JobCall extends Pick<Call, 'client' | 'startMs' | 'outcome'> {
  readonly endMs: number;
  /** The result of this caller's job, which is unique; `undefined` if the job did not run. */
  readonly produced: string | undefined;
  /** When this caller's job started. */
  readonly ranAtMs?: number | undefined;
  /** The result that the call returned; `undefined` if it said that another caller had the job. */
  readonly returned: string | undefined;
}

/** A crash restarts a lease's timer, so a hidden lease can last several times its duration. */
const hiddenLeaseMsMax = 5 * leaseMsMin;

/** @returns one message per violation. */
export function brokenJobsIn(recipe: 'runOnce' | 'claim', calls: readonly JobCall[]): string[] {
  const runs = calls.filter(({ produced }) => produced !== undefined);
  const completed = calls.filter(({ returned }) => returned !== undefined);
  const problems = calls.flatMap((call) => {
    const problem = problemOf(recipe, call, calls, completed);
    return problem === undefined ? [] : `${call.client} from ${call.startMs} ms on ${problem}`;
  });
  // A claim whose lease is lost may run again.
  if (recipe === 'runOnce' && runs.length > 1) problems.push(`the job ran ${runs.length} times`);
  if (new Set(completed.map(({ returned }) => returned)).size > 1) {
    problems.push('callers received different results');
  }
  return problems;
}

function problemOf(
  recipe: 'runOnce' | 'claim',
  call: JobCall,
  calls: readonly JobCall[],
  completed: readonly JobCall[],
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
  // A lease that is stored after its expiry time hides its holder. It blocks every caller, including its own.
  const mayHaveHiddenLease = (each: JobCall) =>
    recipe === 'claim' &&
    each.outcome === 'ok' &&
    each.endMs - each.startMs >= leaseMsMin - expiryGraceMs;
  if (mayHaveHiddenLease(call)) return undefined;
  const mayOwn = (other: JobCall) =>
    other.produced !== undefined ||
    other.outcome === 'uncertain' ||
    (mayHaveHiddenLease(other) && call.startMs <= other.endMs + hiddenLeaseMsMax) ||
    // A claim that is granted too late is released without running the job.
    (recipe === 'claim' && other.endMs >= call.startMs);
  const hasOwner = calls.some((other) => other !== call && other.startMs <= endMs && mayOwn(other));
  return hasOwner ? undefined : 'was told that another caller had the job, but none had';
}
