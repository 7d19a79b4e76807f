import type { ScenarioMutant } from './mutant.ts';

const degradedReplicas = 'test/scenarios/faults/degraded-replicas.test.js';
const faultsTest = 'test/simulation/faults.test.js';

/** Each reverts the fix of a bug that a seed found, in the product or in the simulator itself. */
export const regressionMutants: readonly ScenarioMutant[] = [
  {
    name: 'never replays the hints for its own full disk',
    edits: [
      {
        file: 'src/server/node/engine.js',
        find: 'if (this.#repairSchedulers.has(target))',
        replace: 'if (target === this.context.node || this.#repairSchedulers.has(target))',
      },
    ],
    test: [
      'test/scenarios/storage/failing-disks.slow.test.js',
      'recovers the missed write once space',
    ],
  },
  {
    name: 'marks only the compared replica dirty when it drops a comparison',
    edits: [
      {
        file: 'src/server/coordinator/read-repair/read-repair.js',
        find: 'new Set(items.flatMap(({ readable = [node] }) => readable))',
        replace: '[node]',
      },
    ],
    test: [
      'test/scenarios/repair/repair-triggers.test.js',
      'more reads than read repair can compare',
    ],
  },
  {
    name: 'leaves a copied proposal in doubt until the next scan',
    edits: [
      {
        file: 'src/server/repair/paxos-repair.js',
        find: 'if (this.#isWaitingForScan)',
        replace: 'if (false)',
      },
    ],
    test: [degradedReplicas, 'has copied a proposal'],
  },
  {
    name: 'waits for its local replica without a timeout',
    edits: [
      { file: 'src/server/protocol/ask-replica.js', find: 'node === own ?', replace: 'false ?' },
    ],
    test: [degradedReplicas, 'the local one defers its requests'],
  },
  {
    name: 'waits for a slow replica instead of writing back to a full one',
    edits: [
      {
        file: 'src/server/coordinator/quorum/read-core.js',
        find: '!this.#sparesFull ||',
        replace: '',
      },
    ],
    test: [degradedReplicas, 'on a replica whose disk is full'],
  },
  {
    name: 'has a client that keeps sending gets to a stalled node',
    edits: [
      {
        file: 'src/client/routing/cluster-links.js',
        find: 'this.stalled.hasOne(nowMs)',
        replace: 'false',
      },
    ],
    test: [degradedReplicas, 'sends its gets elsewhere'],
  },
  {
    name: 'has a client that keeps sending lists to a stalled node',
    edits: [
      {
        file: 'src/client/routing/cluster-links.js',
        find: '[healthy, others, responsive]',
        replace: '[others, responsive]',
      },
    ],
    test: [degradedReplicas, 'sends its lists elsewhere'],
  },
  {
    name: 'suffers an injected I/O error after the faults have ended',
    edits: [
      {
        file: 'test/support/disk/simulated-file-system.js',
        find: 'this.onCommit = undefined;\n        this.#failingAt.clear();',
        replace: 'this.onCommit = undefined;',
      },
    ],
    test: [faultsTest, 'is cancelled when the faults end'],
  },
  {
    name: 'is asked for the status of a node that has exited',
    edits: [
      {
        file: 'test/simulation/status-checks.js',
        find: '!cluster.isUp(node) && mayExit',
        replace: 'false',
      },
    ],
    test: [faultsTest, 'during the check of its status'],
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
    test: ['test/scenarios/storage/empty-directories.slow.test.js', 'never reached ZooKeeper'],
  },
  {
    name: 'refuses an intact node whose hello was overtaken by a data mark',
    edits: [
      { file: 'src/server/peers/link-set.js', find: 'this.#mayBeDelayed(hello)', replace: 'false' },
    ],
    test: ['test/scenarios/monitoring/operator-advice.slow.test.js', 'look like an old copy'],
  },
  {
    name: 'restarts a rebuild in every epoch',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'saved?.lastMove === ring.lastMove',
        replace: 'false',
      },
    ],
    test: ['test/scenarios/monitoring/operator-advice.slow.test.js', 'keeps a completed stream'],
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
