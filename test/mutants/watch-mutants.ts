import type { Profile } from '../simulation/profile.ts';
import type { Mutant, ScenarioPlant } from './mutants.ts';

/** Mutants that only watch clients can observe. */

const core = 'src/server/watch/feed-core.js';
const coreTest = 'test/server/watch/feed-core.test.js';
const feed = 'src/server/watch/feed.js';
const follower = 'src/server/watch/replica-follower.js';
const changes = 'src/server/replica/recent-changes.js';
const scenarios = 'test/scenarios/watches.test.js';

const watched: Partial<Profile> = {
  nodes: 4,
  replicationFactor: 3,
  keys: [7, 8],
  isMixed: false,
  clients: 12,
  watchers: 6,
  durationMs: 3_000,
  restMsMax: 100,
  deletes: 0.2,
  expiring: 0,
  delayMsMax: 8,
  faults: 6,
  faultKinds: ['kill', 'stop', 'pause', 'isolate', 'cut', 'reset'],
  faultMsMax: 1_500,
};

export const watchMutants: readonly Mutant[] = [
  {
    name: 'emits watch events only for plain stores',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'if (versions[index] === record.version)',
        replace: "if (versions[index] === record.version && stores[index].operation === 'store')",
      },
    ],
    profile: { ...watched, conditional: 0.5 },
  },
];

/** Watch mutants that random histories trigger too rarely. */
export const watchScenarioPlants: readonly ScenarioPlant[] = [
  {
    name: 'emits stale and duplicate versions to watchers',
    edits: [
      {
        file: core,
        find: 'if (compareVersions(this.#knownOf(mapKey)?.version, version) >= 0)',
        replace: 'if (false)',
      },
      {
        file: core,
        find: 'return isOld || after >= generation ? undefined : { after, upTo: generation };',
        replace: 'return { after: 0, upTo: generation };',
      },
    ],
    test: [coreTest, 'emits no duplicate or older version'],
  },
  {
    name: 'emits a version that only one replica holds',
    edits: [
      {
        file: core,
        find: 'return by.length > 0 && isMet(this.#quorumsOf(mapKey), (node) => by.includes(node));',
        replace: 'return by.length > 0;',
      },
    ],
    test: [scenarios, 'reports a partial write only after a majority holds it'],
  },
  {
    name: 'follows a new replica without an initial scan',
    edits: [{ file: follower, find: 'if (!(await this.#listAll()))', replace: 'if (false)' }],
    test: [scenarios, 'finds a write whose only surviving replica has restarted'],
  },
  {
    name: 'reuses a change position after a replica restarts',
    edits: [
      {
        file: changes,
        find: 'return memory === this.#memory && number >=',
        replace: 'return number >=',
      },
    ],
    test: [scenarios, 'does not reuse a change position after a replica restarts'],
  },
  {
    name: 'catches up a watcher from only one replica',
    edits: [
      {
        file: feed,
        find: 'const isCaughtUp = () => this.hasMajorities((node) => caughtUp.has(node));',
        replace: 'const isCaughtUp = () => caughtUp.size > 0;',
      },
    ],
    test: [scenarios, 'queries a majority for events that a client missed'],
  },
  {
    name: 'advances a watch position past undelivered changes',
    edits: [
      {
        file: follower,
        find: '(this.#context.core.settledUpTo(this.node) ?? this.#received)',
        replace: 'this.#received',
      },
    ],
    test: [scenarios, 'resumes from before any undelivered change'],
  },
  {
    name: 'resumes a watch from a position that the replicas no longer retain',
    edits: [
      {
        file: follower,
        find: "if (reply?.outcome !== 'changes' || !reply.isComplete)",
        replace: "if (reply?.outcome !== 'changes')",
      },
    ],
    test: [scenarios, 'restarts from the current state'],
  },
  {
    name: 'ignores keys that a replica no longer lists',
    edits: [{ file: follower, find: 'core.reportMissing(', replace: '(() => {})(' }],
    test: [scenarios, 'reports a key as deleted once no replica lists it'],
  },
  {
    name: 'emits no expiry events',
    edits: [
      {
        file: feed,
        find: 'this.#expireLater(mapKey, found.isPresent ? expireTimeMs : undefined);',
        replace: '',
      },
    ],
    test: [scenarios, 'reports puts, deletes and expiries'],
  },
  {
    name: 'omits keys that expired while a watcher was disconnected',
    edits: [
      { file: feed, find: 'for (const mapKey of expired)', replace: 'for (const mapKey of [])' },
    ],
    test: [scenarios, 'reports keys that expired while the client was disconnected'],
  },
  {
    name: 'keeps following the old replicas after a ring change',
    edits: [
      {
        file: 'src/server/watch/watches.js',
        find: 'range.followRing();',
        replace: 'range.toString();',
      },
    ],
    test: [scenarios, 'continues when its keys move to other replicas'],
  },
  {
    name: 'advances before a read has found the reported version',
    edits: [
      { file: core, find: 'if (compareVersions(newest, named) < 0)', replace: 'if (false)' },
      {
        file: core,
        find: 'if (!isWanted && compareVersions(newest, open.version) >= 0)',
        replace: 'if (!isWanted)',
      },
    ],
    test: [coreTest, 'until a read finds the reported version'],
  },
  {
    name: 'sends a new watcher values read before it joined',
    edits: [
      {
        file: core,
        find: 'const isEarly = generation < this.#generation && isChanged;',
        replace: 'const isEarly = false;',
      },
    ],
    test: [coreTest, 'reads again for a watcher that joined meanwhile'],
  },
  {
    name: 'buffers events without limit for stalled watchers',
    edits: [
      {
        file: 'src/server/watch/watcher.js',
        find: 'else if (!hasCapacity)',
        replace: 'else if (false)',
      },
    ],
    test: [
      'test/server/watch/watcher.test.js',
      'stays within the node quota with a thousand stalled clients',
    ],
  },
];
