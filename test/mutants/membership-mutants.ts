import type { Mutant, ScenarioMutant } from './mutant.ts';
import { missedWrites } from './profiles.ts';

/** Bugs in founding and in the use of ZooKeeper. */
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
  {
    name: 'takes the ZooKeeper root of a running cluster',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/peers/identity/cluster-joining.js',
        find: 'await this.#isInUse(register)',
        replace: 'false',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'second cluster' },
  },
  {
    name: 'restores into the ZooKeeper root of a running cluster',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/membership/zookeeper-register.js',
        find: "(await this.#context.foreignPresence([])) === 'none'",
        replace: 'true',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'restore drill' },
  },
];

export const membershipScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'admits a directory through ZooKeeper although its node never claimed one',
    edits: [
      {
        file: 'src/server/peers/identity/cluster-joining.js',
        find: 'await register?.isLastToClaim()',
        replace: 'false',
      },
    ],
    test: ['test/scenarios/storage/empty-directories.slow.test.js', 'never reached ZooKeeper'],
  },
  {
    name: 'misses a restart when ZooKeeper reuses a czxid',
    edits: [
      {
        file: 'src/server/membership/member-list.js',
        find: ' || incarnation !== before.incarnation',
        replace: '',
      },
    ],
    test: ['test/server/membership/member-list.test.js', 'has reused the czxid'],
  },
];
