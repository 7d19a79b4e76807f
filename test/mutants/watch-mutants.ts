import type { Profile } from '../simulation/profile.ts';
import type { Mutant, ScenarioPlant } from './mutants.ts';

/** Bugs that only those notice who watch. */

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
    name: 'tells watchers only of what one replica stored as a new write',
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

/** Those that random histories trigger too rarely. */
export const watchScenarioPlants: readonly ScenarioPlant[] = [
  {
    name: 'sends watchers whatever a replica names, older than what they know or not',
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
    name: 'tells watchers of a version that one replica alone has',
    edits: [
      {
        file: core,
        find: 'return by.length > 0 && isMet(this.#quorumsOf(mapKey), (node) => by.includes(node));',
        replace: 'return by.length > 0;',
      },
    ],
    test: [scenarios, 'tells of what one replica alone has got only when a majority holds it'],
  },
  {
    name: 'follows a replica from now on that was not followed before',
    edits: [{ file: follower, find: 'if (!(await this.#listAll()))', replace: 'if (false)' }],
    test: [scenarios, 'finds what a replica stored before it restarted'],
  },
  {
    name: 'goes on in the changes of a replica that has restarted',
    edits: [
      {
        file: changes,
        find: 'return memory === this.#memory && number >=',
        replace: 'return number >=',
      },
    ],
    test: [scenarios, 'does not take the changes of a new process for those after the old ones'],
  },
  {
    name: 'asks one replica what a client has missed',
    edits: [
      {
        file: feed,
        find: 'const isCaughtUp = () => this.hasMajorities((node) => caughtUp.has(node));',
        replace: 'const isCaughtUp = () => caughtUp.size > 0;',
      },
    ],
    test: [scenarios, 'asks a majority what a client has missed'],
  },
  {
    name: 'takes for told what a replica has named',
    edits: [
      {
        file: follower,
        find: '(this.#context.core.settledUpTo(this.node) ?? this.#received)',
        replace: 'this.#received',
      },
    ],
    test: [scenarios, 'goes on before what was named and not told yet'],
  },
  {
    name: 'lets a client go on though the replicas have forgotten where it was',
    edits: [
      {
        file: follower,
        find: "if (reply?.outcome !== 'changes' || !reply.isComplete)",
        replace: "if (reply?.outcome !== 'changes')",
      },
    ],
    test: [scenarios, 'begins anew when the replicas have forgotten too much'],
  },
  {
    name: 'does not look for what a replica has forgotten',
    edits: [{ file: follower, find: 'core.reportMissing(', replace: '(() => {})(' }],
    test: [scenarios, 'takes a key for gone that no replica lists any more'],
  },
  {
    name: 'never tells watchers that a value has expired',
    edits: [
      {
        file: feed,
        find: 'this.#expireLater(mapKey, found.isPresent ? expireTimeMs : undefined);',
        replace: '',
      },
    ],
    test: [scenarios, 'tells of puts, deletions and expiries'],
  },
  {
    name: 'forgets what expired while a client was between two nodes',
    edits: [
      { file: feed, find: 'for (const mapKey of expired)', replace: 'for (const mapKey of [])' },
    ],
    test: [scenarios, 'tells of what has expired while a client was between two nodes'],
  },
  {
    name: 'follows the old replicas for ever when the ring changes',
    edits: [
      {
        file: 'src/server/watch/watches.js',
        find: 'range.followRing();',
        replace: 'range.toString();',
      },
    ],
    test: [scenarios, 'goes on when other nodes take over what it watches'],
  },
  {
    name: 'moves on though it has not found what a replica had named',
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
    name: 'sends newcomers what was read before they came',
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
    name: 'keeps for watchers that read nothing whatever there is',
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
