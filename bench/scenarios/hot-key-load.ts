import type { RunScope } from '../framework/run-scope.ts';
import { type Figures, figuresOfThreads } from '../get-put/measure.ts';
import type { LimitedClient } from '../load/load-clients.ts';
import type { Pace } from '../load/load-spec.ts';
import { ThreadLoad } from '../load/thread-load.ts';

/** Bounds the generator's memory; requests beyond it are reported as unsent. */
const inFlightMax = 200_000;

/**
 * Increments one new counter at the given pace. A result is wrong if another caller also received
 * it, or if it exceeds the number of increments sent.
 */
export async function loadHotKey(
  scope: Pick<RunScope, 'clock' | 'random' | 'signal'>,
  increment: () => Promise<{ readonly value: number }>,
  pace: Exclude<Pace, { kind: 'once' }>,
): Promise<Figures> {
  const seen = new Set<number>();
  const errors: Record<string, number> = {};
  let [sent, wrong] = [0, 0];
  const call = async (): Promise<boolean> => {
    sent++;
    try {
      const { value } = await increment();
      const isCorrect = !seen.has(value) && value <= sent;
      seen.add(value);
      if (!isCorrect) wrong++;
      return isCorrect;
    } catch (error: unknown) {
      // Errors are counted and never abort the load. A baseline build has its own error class.
      const code = error instanceof Error && 'code' in error ? String(error.code) : String(error);
      errors[code] = (errors[code] ?? 0) + 1;
      return false;
    }
  };
  const client: LimitedClient = { call, inFlightMax };
  const spec = { pace, connections: 1, firstKey: 0, keys: 1, distribution: 'uniform' } as const;
  const outcome = await new ThreadLoad(scope, spec, [client], scope.signal).run();
  const figures = { ...figuresOfThreads(outcome), errors, wrong };
  if (pace.kind === 'closed') return figures;
  const callsPerSecond = sustainedRate(outcome.successesPer100Ms, pace.durationMs);
  return { ...figures, callsPerSecond, perSecondAsked: pace.perSecond };
}

/** Successes per second in the second half of a load, which excludes queues filling and draining. */
export function sustainedRate(successesPer100Ms: readonly number[], durationMs: number): number {
  const end = Math.floor(durationMs / 100);
  const start = Math.floor(end / 2);
  return (
    (10 * successesPer100Ms.slice(start, end).reduce((sum, count) => sum + count, 0)) /
    (end - start)
  );
}
