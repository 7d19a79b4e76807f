import type { Profile } from '../simulator/profile.ts';
import type { Mutant, ScenarioMutant } from './mutant.ts';
import { clientsOnly, lossy } from './profiles.ts';

/** Mutants that only watch clients can observe. */

const core = 'src/server/watch/feed-core.js';
const coreTest = 'test/unit/server/watch/feed-core.test.js';
const expiries = 'src/server/watch/expiries.js';
const feed = 'src/server/watch/feed.js';
const follower = 'src/server/watch/replica-follower.js';
const sync = 'src/server/watch/feed-sync.js';
const missed = 'src/server/watch/missed-keys.js';
const restarts = 'test/simulation/scenarios/watches/watch-restarts.slow.test.js';
const stale = 'test/simulation/scenarios/watches/stale-watches.slow.test.js';
const changes = 'src/server/replica/recent-changes.js';
const scenarios = 'test/simulation/scenarios/watches/watches.slow.test.js';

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
    name: 'takes the position of a feed from its polls, ahead of its reads',
    mode: 'dense',
    edits: [
      {
        file: 'src/server/watch/replica-follower.js',
        find: 'this.#context.core.settledUpTo(this.node) ?? ',
        replace: '',
      },
    ],
    profile: { ...lossy, watchers: 2, quietKeys: 24 },
  },
  {
    name: 'emits watch events only for plain stores',
    edits: [
      {
        file: 'src/server/replica/replica-writes.js',
        find: 'if (versions[index] === record.version)',
        replace: "if (versions[index] === record.version && stores[index].operation === 'store')",
      },
    ],
    profile: { ...clientsOnly, ...watched, conditional: 0.5 },
  },
];

/** Watch mutants that random histories trigger too rarely. */
export const watchScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'emits stale and duplicate versions to watchers',
    edits: [
      {
        file: core,
        find: 'if (compareVersions(this.#known.get(mapKey), report.version) >= 0)',
        replace: 'if (false)',
      },
      { file: core, find: 'if (order < 0)', replace: 'if (false)' },
    ],
    test: [coreTest, 'emits no duplicate or older version'],
  },
  {
    name: 'emits a version that only one replica holds',
    edits: [
      {
        file: core,
        find: 'return reports.length > 0 && isMet(this.#quorumsOf(mapKey), hasReported);',
        replace: 'return reports.length > 0;',
      },
    ],
    test: [scenarios, 'reports a partial write only after a majority holds it'],
  },
  {
    name: 'follows a new replica without an initial scan',
    edits: [{ file: follower, find: 'if (!(await synchronize()))', replace: 'if (false)' }],
    test: [scenarios, 'finds a write whose only surviving replica has restarted'],
  },
  {
    name: 'reuses a change position after a replica restarts',
    edits: [
      {
        file: changes,
        find: 'const end = runId === this.#runId ?',
        replace: 'const end = true ?',
      },
    ],
    test: [scenarios, 'does not reuse a change position after a replica restarts'],
  },
  {
    name: 'catches up a watcher from only one replica',
    edits: [
      {
        file: missed,
        find: 'nodes.includes(node), required);',
        replace: 'nodes.includes(node), 1);',
      },
    ],
    test: [restarts, 'receives a write that a running feed resolved without this replica'],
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
    edits: [{ file: sync, find: 'core.unconfirmed()', replace: '[]' }],
    test: [scenarios, 'reports a key as deleted once no replica lists it'],
  },
  {
    name: 'emits no expiry events',
    edits: [
      {
        file: feed,
        find: 'this.#context.expiries.set(reading.mapKey, change.expireTimeMs, found.isPresent);',
        replace: '',
      },
    ],
    test: [scenarios, 'reports puts, deletes and expiries'],
  },
  {
    name: 'omits keys that expired while a watcher was disconnected',
    edits: [{ file: missed, find: 'expiries.since(this.#position.timeMs)', replace: '[]' }],
    test: [scenarios, 'reports keys that expired while the client was disconnected'],
  },
  {
    name: 'keeps following the old replicas after a ring change',
    edits: [
      {
        file: 'src/server/watch/watches.js',
        find: 'feed.followRing();',
        replace: 'feed.toString();',
      },
    ],
    test: [scenarios, 'continues when its keys move to other replicas'],
  },
  {
    name: 'advances before a read has found the reported version',
    edits: [{ file: core, find: 'compareVersions(report.version, read) <= 0', replace: 'true' }],
    test: [coreTest, 'until a read finds the reported version'],
  },
  {
    name: 'sends a new watcher values read before it joined',
    edits: [
      {
        file: core,
        find: 'if (isChanged && generation < this.#generation)',
        replace: 'if (false)',
      },
    ],
    test: [coreTest, 'reads again for a watcher that joined meanwhile'],
  },
  {
    name: 'resumes from one change log without comparing that replica',
    edits: [{ file: missed, find: '!holdsNewest(nodes, key)', replace: 'false' }],
    test: [restarts, 'receives a write that a running feed resolved without this replica'],
  },
  {
    name: 'leaves tombstones out of the digest of a slice',
    edits: [
      {
        file: 'src/server/replica/replica-slices.js',
        find: 'digest.addTombstone(record);',
        replace: ';',
      },
    ],
    test: [
      'test/simulation/scenarios/gc/deleted-keys.long.test.js',
      'once a list has skipped a partial delete',
    ],
  },
  {
    name: 'advances a watch position past an expiry that is being read',
    edits: [{ file: expiries, find: ', ...this.#taken.values()', replace: '' }],
    test: [stale, 'before an expiry that is still being read'],
  },
  {
    name: 'advances a watch position past a change that a new watcher is missing',
    edits: [{ file: feed, find: 'this.#heldPositions.values()', replace: '[]' }],
    test: [stale, 'read again for a new watcher'],
  },
  {
    name: 'hides an unreadable key behind successful reads of other keys',
    edits: [
      {
        file: core,
        find: 'this.#failed.delete(mapKey);\n        if (order',
        replace: 'this.#failed.clear(); if (order',
      },
    ],
    test: [stale, 'one key stays unreadable'],
  },
  {
    name: 'resumes a watcher ahead of its feed',
    edits: [{ file: follower, find: 'this.position ?? position', replace: 'position' }],
    test: [stale, 'resuming at a lagging node'],
  },
  {
    name: 'resumes a watch under different permissions',
    edits: [
      {
        file: 'src/server/watch/scope-positions.js',
        find: 'areSameRanges(readable, [range])',
        replace: 'true',
      },
    ],
    test: [
      'test/simulation/scenarios/watches/watch-permissions.test.js',
      'a resumed watch restarts exactly',
    ],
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
      'test/unit/server/watch/watcher.test.js',
      'stays within the node quota with a thousand stalled clients',
    ],
  },
  {
    name: 'lets a fast clock advance a watch position past an undelivered expiry',
    edits: [
      {
        file: 'src/server/watch/expiries.js',
        find: 'Math.min(liveUntilMs, this.#nowMs() - clockMarginMs)',
        replace: 'this.#clock.realtimeMs() - clockMarginMs',
      },
      { file: 'src/server/watch/expiries.js', find: ' || timeMs > this.#nowMs()', replace: '' },
    ],
    test: [
      'test/simulation/scenarios/watches/watch-clock-steps.slow.test.js',
      'clock steps by 60000 ms',
    ],
    isRare: true,
  },
  {
    name: 'serves a repaired record before a resuming watch can find it',
    edits: [
      {
        file: 'src/server/repair/corruption-repair.js',
        find: 'changes.expect(',
        replace: 'void (',
      },
    ],
    test: ['test/simulation/scenarios/storage/corruption.long.test.js', 'reach a resuming watch'],
  },
];
