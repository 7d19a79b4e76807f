/** Decides which seeds of which modes a sweep runs. */
import type { Mode } from './modes.ts';
import type { SeedTask } from './seed-worker.ts';

/** One mode's share of a sweep. */
export interface SweepPart {
  readonly mode: Mode;
  readonly hasZones?: boolean;
  /** Whether every seed has transactions, instead of a third. */
  readonly hasTransactions?: boolean;
  readonly seedsMin: number;
}

/** The sweep of `--mode all`, which the release check runs. */
export const allModes: readonly SweepPart[] = [
  { mode: 'safety', seedsMin: 100 },
  { mode: 'dense', seedsMin: 200 },
  { mode: 'typed', seedsMin: 50 },
  { mode: 'liveness', seedsMin: 20 },
  { mode: 'procedures', seedsMin: 20 },
  { mode: 'startup', seedsMin: 30 },
  { mode: 'restarts', seedsMin: 10 },
  { mode: 'incidents', seedsMin: 110 },
  { mode: 'safety', hasZones: true, seedsMin: 5 },
  { mode: 'liveness', hasZones: true, seedsMin: 5 },
  { mode: 'aged', seedsMin: 1 },
];

/** The sweep of `--mode all --transactions`. */
export const transactionModes: readonly SweepPart[] = [
  { mode: 'safety', hasTransactions: true, seedsMin: 1_400 },
  { mode: 'dense', hasTransactions: true, seedsMin: 1_400 },
  { mode: 'liveness', hasTransactions: true, seedsMin: 80 },
  { mode: 'procedures', hasTransactions: true, seedsMin: 80 },
  { mode: 'restarts', hasTransactions: true, seedsMin: 40 },
];

/** A seed, with the mode and the profile overrides to run it with. */
export type SweepSeed = Pick<SeedTask, 'mode' | 'seed' | 'profile'>;

/**
 * Interleaves the parts in proportion to their minimums, each with consecutive seeds. Ends when
 * every part has its minimum and `hasTime` returns false.
 */
export function* sweep(
  parts: readonly SweepPart[],
  firstSeed: number,
  hasTime: () => boolean,
): Generator<SweepSeed> {
  const counts = parts
    .filter(({ seedsMin }) => seedsMin > 0)
    .map((part) => ({ ...part, seeds: 0 }));
  const progressOf = ({ seeds, seedsMin }: (typeof counts)[number]) => (seeds + 1) / seedsMin;
  for (;;) {
    const [next] = counts.toSorted((left, right) => progressOf(left) - progressOf(right));
    if (next === undefined || (next.seeds >= next.seedsMin && !hasTime())) return;
    const { mode, hasZones, hasTransactions } = next;
    const profile = { ...(hasZones && { hasZones }), ...(hasTransactions && { hasTransactions }) };
    yield {
      mode,
      seed: firstSeed + next.seeds++,
      ...((hasZones || hasTransactions) && { profile }),
    };
  }
}
