import type { Profile } from '../simulator/profile.ts';
import type { Mutant } from './mutant.ts';

const incrementBatch = 'src/server/coordinator/cas/increment-batch.js';

const counting: Partial<Profile> = { counters: 2, conditional: 0.8 };

/** Bugs in increments. */
export const counterMutants: readonly Mutant[] = [
  {
    name: 'derives the sums of a batch as if every step were 1',
    edits: [
      { file: incrementBatch, find: 'total - laterSum', replace: 'total - BigInt(laterCount)' },
    ],
    profile: counting,
  },
  {
    name: 'gives a retried member of a batch the final sum',
    edits: [
      {
        file: incrementBatch,
        find: 'isOfBatch ? resultFor(share, result) : result',
        replace: 'result',
      },
    ],
    profile: counting,
  },
  {
    name: 'renews the TTL of a counter with every increment',
    edits: [
      {
        file: 'src/server/coordinator/cas/change.js',
        find: 'found.kind), found.expireTimeMs)',
        replace: 'found.kind), expireTimeMs)',
      },
    ],
    profile: { ...counting, counterTtlMs: 2_500 },
  },
];
