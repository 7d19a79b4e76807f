import type { Mutant, ScenarioMutant } from './mutant.ts';

const rebuild = 'src/server/repair/rebuild.js';
const bootstrap = 'src/server/topology/bootstrap.js';
const afterRingChanges =
  'test/simulation/scenarios/storage/rebuilds-after-ring-changes.slow.test.js';
const withStalePeers = 'test/simulation/scenarios/storage/rebuilds-with-stale-peers.slow.test.js';

/** Bugs in rebuilds, most of which show only after a ring change. */
export const rebuildScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'rebuilds tokens that bootstrap has yet to clear',
    edits: [{ file: rebuild, find: 'if (bootstrap.hasBlockedTokens)', replace: 'if (false)' }],
    test: [afterRingChanges, 'keeps the keys that it has copied'],
  },
  {
    name: 'rebuilds a bootstrapping token without the records below its closed timestamp',
    edits: [{ file: rebuild, find: 'this.#trusts(source, token, ring)', replace: 'false' }],
    test: [afterRingChanges, 'copies keys below the closed timestamp'],
  },
  {
    name: 'holds requests for blocked tokens until it has confirmed the ring',
    edits: [{ file: bootstrap, find: 'if (ring.isUncertain)', replace: 'if (false)' }],
    test: [afterRingChanges, 'holds no requests while its ring is unconfirmed'],
  },
  {
    name: 'holds requests for blocked tokens indefinitely',
    edits: [{ file: bootstrap, find: 'sinceMs >= cutoffMs', replace: 'true' }],
    test: [afterRingChanges, 'holds a request for at most'],
  },
  {
    name: 'needs three of four old replicas to bootstrap',
    edits: [
      {
        file: bootstrap,
        find: 'intersectingCount(replicas.length)',
        replace: '(Math.floor(replicas.length / 2) + 1)',
      },
    ],
    test: [afterRingChanges, 'rebuilds, and the lost node leaves'],
  },
  {
    name: 'repairs from a former replica before it has confirmed the ring',
    edits: [
      {
        file: 'src/server/repair/range-streamer.js',
        find: 'if (ring.isUncertain)',
        replace: 'if (false)',
      },
    ],
    test: [withStalePeers, 'copies no deleted key'],
  },
  {
    name: 'bootstraps from former replicas before it has confirmed the ring',
    edits: [
      { file: bootstrap, find: 'if (this.#context.ring.isUncertain)', replace: 'if (false)' },
    ],
    test: [withStalePeers, 'does not bootstrap from old replicas'],
  },
  {
    name: 'counts a rebuilding replica as a witness of the ring',
    edits: [{ file: rebuild, find: '(replicas, isIntact)', replace: '(replicas, isSynced)' }],
    test: [withStalePeers, 'takes no other rebuilding node as a witness'],
  },
  {
    name: 'completes a rebuild without a majority of sources',
    edits: [
      {
        file: rebuild,
        find: "streamed.length >= requiredAcks('QUORUM', replicas.length)",
        replace: 'streamed.length > 0',
      },
    ],
    test: [withStalePeers, 'does not finish from one of three replicas'],
  },
  {
    name: 'needs intact token owners to confirm the ring',
    edits: [{ file: rebuild, find: '(acceptors, isSynced)', replace: '(acceptors, isIntact)' }],
    test: [withStalePeers, 'most token owners are wiped'],
  },
  {
    name: 'rebuilds a disk from one other replica',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'if (!this.#pendingSources().every((source) => this.#isRedundant(source)))',
        replace: 'if (this.#pendingSources().length === this.#sources.size)',
      },
      {
        file: 'src/server/repair/rebuild.js',
        find: 'for (const source of this.#pendingSources()) {',
        replace: 'for (const source of this.#pendingSources().slice(0, 1)) {',
      },
    ],
    test: [
      'test/simulation/scenarios/storage/lost-disk.long.test.js',
      'recovers writes that only one other replica has',
    ],
  },
  {
    name: 'starts a rebuild while requests may count lost acknowledgements',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'this.#beginMs = this.#context.clock.monotonicMs() + requestLifeMsMax;',
        replace: '',
      },
    ],
    test: ['test/simulation/scenarios/storage/lost-disk.long.test.js', 'delays the rebuild'],
  },
  {
    name: 'rebuilds a disk without copying accepted proposals',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'await streamer.copyProposals(source, tokens)',
        replace: '0n',
      },
    ],
    test: ['test/unit/server/repair/rebuild.test.js', 'copies accepted proposals before records'],
  },
  {
    name: 'serves reads from a node that lost its disk',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'replica.setStatus({ servesReads: false });',
        replace: '',
      },
    ],
    test: [
      'test/simulation/scenarios/storage/lost-disk.long.test.js',
      'does not count toward a read quorum',
    ],
    isRare: true,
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
    test: [
      'test/simulation/scenarios/monitoring/operator-advice.slow.test.js',
      'keeps a completed stream',
    ],
  },
];

export const rebuildMutants: readonly Mutant[] = [
  {
    name: 'lets two rebuilds of five replicas wait for each other',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/repair/rebuild.js',
        find: 'this.#isRedundant(source)',
        replace: 'false',
      },
    ],
    profile: { nodes: 5, replicationFactor: 5, incident: 'two lost disks' },
  },
  {
    name: 'advises a rebuild without an intact majority',
    mode: 'incidents',
    edits: [
      {
        file: 'src/server/status/health-summary.js',
        find: '!lacksIntactMajority(cluster)',
        replace: 'true',
      },
    ],
    profile: { nodes: 3, replicationFactor: 3, incident: 'two lost disks' },
  },
];
