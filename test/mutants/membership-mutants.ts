import type { Mutant } from './mutant.ts';
import { missedWrites } from './profiles.ts';

/** Bugs in founding and in the triggers of repair. */
export const membershipMutants: readonly Mutant[] = [
  {
    name: 'admits an empty directory with the cluster ID from ZooKeeper',
    mode: 'startup',
    edits: [
      {
        file: 'src/server/peers/identity/cluster-joining.js',
        find: 'isPeerMissing && register.isStartupWindowOver ? this.#adopt(stored)',
        replace: 'isPeerMissing ? stored',
      },
    ],
    profile: { nodes: 3, hasZookeeper: true, faults: 0 },
  },
  {
    name: 'drops read repairs without marking tokens dirty',
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'dirty.mark(replica, tokens)',
        replace: 'Promise.resolve()',
      },
    ],
    profile: { ...missedWrites, mode: 'READ-REPAIR' },
  },
];
