import type { ScenarioMutant } from './mutant.ts';

const rebuild = 'src/server/repair/rebuild.js';
const bootstrap = 'src/server/topology/bootstrap.js';
const afterRingChanges = 'test/scenarios/storage/rebuilds-after-ring-changes.slow.test.js';
const withStalePeers = 'test/scenarios/storage/rebuilds-with-stale-peers.slow.test.js';

/** Bugs in rebuilds that follow a ring change. */
export const rebuildMutants: readonly ScenarioMutant[] = [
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
      'test/scenarios/storage/lost-disk.long.test.js',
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
    test: ['test/scenarios/storage/lost-disk.long.test.js', 'delays the rebuild'],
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
    test: ['test/server/repair/rebuild.test.js', 'copies accepted proposals before records'],
  },
];
