import type { Mutant, ScenarioMutant } from './mutant.ts';
import { missedWrites } from './profiles.ts';

const register = 'src/server/membership/zookeeper-register.js';
const inMemoryRoots = 'test/simulation/scenarios/membership/in-memory-roots.slow.test.js';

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
    name: 'takes the ZooKeeper root of a stopped cluster',
    mode: 'incidents',
    edits: [
      { file: register, find: "isDurable || dataIds.some((id) => id !== '')", replace: 'false' },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'second cluster' },
  },
  {
    name: 'restores into the ZooKeeper root of its original',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/membership/zookeeper-membership.js',
        find: 'stored === own',
        replace: 'stored.slice(16) === own.slice(16)',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'restore drill' },
  },
];

export const membershipScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'takes the ZooKeeper root of a running in-memory cluster',
    edits: [
      {
        file: 'src/server/peers/identity/cluster-joining.js',
        find: 'await this.#isInUse(register)',
        replace: 'false',
      },
    ],
    test: [inMemoryRoots, 'waits for it to stop'],
  },
  {
    name: 'leaves a recreated ZooKeeper root to an in-memory cluster',
    edits: [
      {
        file: 'src/server/membership/zookeeper-membership.js',
        find: 'await this.register.markIfDurable();',
        replace: '',
      },
    ],
    test: [inMemoryRoots, 'from durable nodes to other in-memory'],
  },
  {
    name: 'locks a new cluster out of the root in which its founder crashed',
    edits: [
      {
        file: register,
        find: 'const { dataId, node, session } = this.#context;',
        replace: "const { node, session } = this.#context, dataId = '';",
      },
    ],
    test: [
      'test/simulation/scenarios/storage/empty-directories.slow.test.js',
      'founder crashed just after',
    ],
  },
  {
    name: 'admits a directory through ZooKeeper although its node never claimed one',
    edits: [
      {
        file: 'src/server/peers/identity/cluster-joining.js',
        find: 'await register?.isLastToClaim()',
        replace: 'false',
      },
    ],
    test: [
      'test/simulation/scenarios/storage/empty-directories.slow.test.js',
      'never reached ZooKeeper',
    ],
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
    test: ['test/unit/server/membership/member-list.test.js', 'has reused the czxid'],
  },
];
