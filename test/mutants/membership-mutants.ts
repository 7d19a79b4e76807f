import type { Mutant } from './mutants.ts';

/** Bugs in founding, in address changes and in the triggers of repair. */
export const membershipMutants: readonly Mutant[] = [
  {
    name: 'admits an empty directory with the cluster ID from ZooKeeper',
    mode: 'startup',
    profile: {},
    firstSeed: 6,
    edits: [
      {
        file: 'src/server/peers/cluster-joining.js',
        find: 'isPeerMissing && register.isStartupWindowOver ? this.#adopt(stored)',
        replace: 'isPeerMissing ? stored',
      },
    ],
  },
  {
    name: 'does not publish a new address in the ring',
    mode: 'procedures',
    profile: {},
    firstSeed: 5,
    edits: [
      {
        file: 'src/server/node/join-admission.js',
        find: 'publisher.publish(address.name);',
        replace: ';',
      },
    ],
  },
  {
    name: 'drops read repairs without marking tokens dirty',
    profile: {},
    firstSeed: 10_002,
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'dirty.mark(replica, tokens)',
        replace: 'Promise.resolve()',
      },
    ],
  },
  {
    name: 'forgets the hints of a lost node',
    mode: 'procedures',
    // A machine may be lost only from a healthy cluster, and no read may repair its writes.
    profile: {
      mode: 'HINTED-HANDOFF',
      nodes: 4,
      replicationFactor: 3,
      faults: 0,
      clients: 1,
      lockers: 0,
      listers: 0,
    },
    firstSeed: 1,
    edits: [
      {
        file: 'src/server/hinted-handoff/lost-backlogs.js',
        find: '!mayHaveLostBacklog(before, after)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'does not replay hints on a membership notification',
    profile: {},
    firstSeed: 10_005,
    edits: [
      {
        file: 'src/server/node/engine.js',
        find: 'parts.membership.onRecovered(() => this.#wakeRepairSchedulers());',
        replace: '',
      },
    ],
  },
];
