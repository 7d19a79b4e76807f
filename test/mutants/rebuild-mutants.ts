import type { ScenarioPlant } from './mutants.ts';

const rebuild = 'src/server/repair/rebuild.js';
const bootstrap = 'src/server/topology/bootstrap.js';
const afterRingChanges = 'test/scenarios/storage/rebuilds-after-ring-changes.slow.test.js';
const withStalePeers = 'test/scenarios/storage/rebuilds-with-stale-peers.slow.test.js';

/** Bugs in rebuilds that follow a ring change. */
export const rebuildMutants: readonly ScenarioPlant[] = [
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
];
