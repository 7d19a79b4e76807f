/**
 * Steers the simulator towards the rare paths. The overrides select situations that default seeds
 * also draw, and remove unrelated load. The seed still decides all other settings and the schedule.
 */
import type { RarePath } from '../../../src/base/rare-paths.ts';
import { runDenseSeed } from './dense.ts';
import { runIncidentSeed } from './incidents.ts';
import { type LivenessOptions, runLivenessSeed } from './liveness.ts';
import { type ProceduresOptions, runProceduresSeed } from './procedures.ts';
import type { Profile } from './profile.ts';
import { type RunOutcome, runSeed } from './run-seed.ts';
import { runStartupSeed } from './startup.ts';

type Run = (seed: number) => Promise<RunOutcome>;

interface Group {
  readonly name: string;
  /** Set it for a group that takes only a few seconds. The long suites run all groups. */
  readonly isInCi?: boolean;
  readonly run: Run;
  /** At least one seed in ten must reach each path. A rarer path needs a scenario instead. */
  readonly paths: readonly RarePath[];
}

const light: Partial<Profile> = {
  nodes: 3,
  replicationFactor: 3,
  mode: 'BOTH',
  clients: 4,
  restMsMax: 300,
  durationMs: 3_000,
  lockers: 0,
  listers: 0,
  watchers: 0,
  expirers: 0,
  bulkKeys: 0,
  hasZookeeper: false,
  slowFrames: 0,
  slowFlushes: 0,
  faults: 4,
  faultMsMax: 1_500,
  lingerMs: 0,
};
const locks: Partial<Profile> = {
  clients: 0,
  lockers: 4,
  durationMs: 6_000,
  delayMsMax: 3,
  flushMsMax: 5,
};
const gcRounds: Partial<Profile> = {
  gcAgeMs: 700,
  keys: [7, 8, 9, 10, 11, 12, 70, 130],
  durationMs: 10_000,
  restMsMax: 900,
  deletes: 0.5,
};
const transactions: Partial<Profile> = {
  hasTransactions: true,
  transactors: 4,
  transactionKeys: 6,
  sharedSteps: 0.2,
  enablesAfterMs: undefined,
  keys: [7, 70],
  counters: 0,
  isMixed: false,
  clients: 2,
  restMsMax: 150,
  conditional: 0.6,
  timeoutsMs: [2_000],
  delayMsMax: 8,
  flushMsMax: 5,
};

function safety(profile: Partial<Profile>): Run {
  return (seed) => runSeed({ seed, profile: { ...light, ...profile } });
}

function lossy(profile: Partial<Profile>): Run {
  return (seed) => runDenseSeed({ seed, profile: { isLossy: true, ...profile } });
}

function liveness(options: Omit<LivenessOptions, 'seed'>): Run {
  return (seed) => runLivenessSeed({ seed, ...options });
}

function startup(profile: Partial<Profile>): Run {
  return (seed) => runStartupSeed({ seed, profile });
}

function incidents(profile: Partial<Profile>): Run {
  return (seed) => runIncidentSeed({ seed, profile });
}

function procedures(profile: Partial<Profile>, plan: ProceduresOptions['plan']): Run {
  return (seed) =>
    runProceduresSeed({
      seed,
      profile: { ...light, clients: 3, restMsMax: 600, faults: 0, ...profile },
      plan: { maintenance: ['rearrange'], moveShare: 0, restore: 'none', ...plan },
    });
}

/** Simulator settings, each with the rare paths that its seeds must reach. */
export const rarePathGroups: readonly Group[] = [
  {
    name: 'contended counters',
    isInCi: true,
    run: safety({
      clients: 24,
      restMsMax: 20,
      durationMs: 1_500,
      keys: [7],
      conditional: 0.8,
      counters: 1,
      timeoutsMs: [150, 500, 5_000],
      delayMsMax: 8,
      flushMsMax: 25,
      faultKinds: ['kill', 'pause'],
    }),
    paths: [
      'cas: increment joins a batch',
      'cas: late increment leaves its batch',
      'cas: batch member is retried',
      'cas: read answers the loser of a race',
      'cas: completes the proposal of another request',
      'cas: repeats an earlier attempt',
      'cas: outcome of an attempt is forgotten',
      'cas: local replica refuses a cached ballot',
      'cas: decisive request repeats an accept',
      'cas: repairs a replica to resolve an attempt',
      'cas: ballot passes to another coordinator',
      'cas: winner finds a competing ballot',
    ],
  },
  {
    name: 'restarts under watches and lists',
    isInCi: true,
    run: safety({ watchers: 2, listers: 2, expirers: 3, faultKinds: ['kill', 'stop', 'pause'] }),
    paths: [
      'expire: keeps the value of its base',
      'expire: key changes between read and write',
      'list: silent replica is replaced',
      'storage: journal is replayed',
      'watch: change log is restored',
    ],
  },
  {
    name: 'corrupt and full disks',
    isInCi: true,
    run: safety({
      faults: 8,
      faultKinds: ['damage', 'low-space'],
      mode: 'READ-REPAIR',
      missedWrites: 60,
    }),
    paths: [
      'repair: key is corrupt',
      'repair: read repair is dropped',
      'storage: commit bypasses the journal',
      'storage: reserve alarm is raised',
    ],
  },
  {
    name: 'a version baseline',
    isInCi: true,
    run: safety({ faultKinds: ['stop'] }),
    paths: ['cas: chain starts at the baseline'],
  },
  {
    name: 'hints with ZooKeeper',
    isInCi: true,
    run: safety({
      hasZookeeper: true,
      faults: 2,
      faultKinds: ['kill'],
      missedWrites: 60,
      hintLimits: {},
    }),
    paths: [
      'hints: burst is delayed',
      'hints: only ZooKeeper announces the target',
      'zookeeper: node registers',
      'zookeeper: server ends a session',
      'zookeeper: stale registration is replaced',
    ],
  },
  {
    name: 'ZooKeeper outages',
    isInCi: true,
    run: safety({
      hasZookeeper: true,
      clients: 0,
      faults: 8,
      faultKinds: ['stop', 'zookeeper-down', 'zookeeper-wipe'],
      faultMsMax: 9_000,
      lingerMs: 5_000,
    }),
    paths: ['zookeeper: data is lost', 'zookeeper: node starts without it'],
  },
  {
    name: 'low capacity limits',
    run: safety({
      typedCallers: 12,
      capacityDivisor: 1_024,
      conditional: 0.8,
      counters: 2,
      restMsMax: 20,
      timeoutsMs: [2_000],
      faultKinds: ['stall'],
    }),
    paths: [
      'limit: coordinator refuses a request',
      'limit: peer link is full',
      'limit: queue of a key is full',
    ],
  },
  {
    name: 'a throttled disk',
    isInCi: true,
    run: safety({
      clients: 24,
      restMsMax: 20,
      throttle: { bytesPerSecond: 8_000, isEveryDisk: false },
    }),
    paths: [
      'limit: disk queue is full',
      'limit: higher ballot supersedes a waiting accept',
      'limit: repeated write-back is postponed',
      'limit: waiting record supersedes an accept',
      'limit: write expires in the disk queue',
      'limit: write waits for the disk',
    ],
  },
  {
    name: 'a ring change under busy keys',
    run: liveness({ profile: { situation: 'busy ring', faults: 0, outageMs: 0 } }),
    paths: ['get: postponing replica is asked again'],
  },
  {
    name: 'large responses',
    run: safety({ nodes: 1, clients: 0, typedCallers: 12, faults: 0 }),
    paths: [
      'limit: pipeline is charged for a large value',
      'limit: response quota refuses a call',
      'list: pipelined page is complete',
      'list: pipelined page is incomplete',
    ],
  },
  {
    name: 'locks and restarts',
    isInCi: true,
    run: safety({ ...locks, faultKinds: ['kill', 'stop'] }),
    paths: [
      'cas: lagging replica withholds its promise',
      'expire: lease is refused',
      'lease: timer survives a restart',
      'lock: handed to the next waiter',
      'lock: grant counts its wait',
      'lock: waiter is forwarded',
      'lock: forwarded call falls back',
      'lock: watch of a busy lock ends',
      'lock: retry takes over a ticket',
      'watch: resumes from a minority of the logs',
    ],
  },
  {
    name: 'locks and stalled disks',
    run: safety({ ...locks, faults: 8, faultKinds: ['stall'] }),
    paths: [
      'lease: peer ends a late timer',
      'lock: slow peer is avoided',
      'lock: stalled node returns a waiter',
      'lock: offer is refused',
    ],
  },
  {
    name: 'locks and unresponsive nodes',
    run: safety({ ...locks, faultKinds: ['reset', 'pause', 'isolate'] }),
    paths: ['cas: grantor of an advisory lease fails'],
  },
  {
    name: 'locks and power cuts during GC',
    run: safety({
      ...gcRounds,
      ...locks,
      lockers: 3,
      faults: 2,
      faultKinds: ['kill-all'],
      faultMsMax: 4_000,
    }),
    paths: [
      'cas: lease outlasts its expiry time',
      'gc: round waits for a lease',
      'lock: ticket of a failed node is skipped',
    ],
  },
  {
    name: 'GC with an absent node',
    isInCi: true,
    run: safety({ ...gcRounds, nodes: 4, absenceMs: 4_500, faults: 0 }),
    paths: [
      'gc: recovery decides a round',
      'gc: round commits',
      'gc: round commits while another node is down',
      'hints: refused below the GC threshold',
    ],
  },
  {
    name: 'GC with low disk space',
    run: safety({
      ...gcRounds,
      clients: 12,
      conditional: 0.8,
      faultKinds: ['low-space'],
      faultMsMax: 4_000,
    }),
    paths: ['gc: round leaves out a blocked token'],
  },
  {
    name: 'GC with a full replica',
    run: liveness({
      permanentFault: 'down to its disk reserve',
      profile: { nodes: 3, hasFinishedJobs: true, stepsClocks: 'never', roundTripMs: 10 },
    }),
    paths: ['gc: full replica skips a record', 'gc: tombstones outnumber live keys'],
  },
  {
    name: 'competing ring changes',
    run: safety({
      nodes: 5,
      durationMs: 6_000,
      delayMsMax: 30,
      faults: 8,
      faultKinds: ['ring', 'ring', 'isolate'],
    }),
    paths: [
      'ring: bootstrap clears stale data',
      'ring: proposer inherits a ring',
      'ring: stale request is fenced off',
    ],
  },
  {
    name: 'a rebuild of many keys',
    run: safety({ clients: 0, bulkKeys: 2_500, faults: 1, faultKinds: ['lose-disk'] }),
    paths: ['ring: no-op epoch restores a vote', 'stream: batch is full'],
  },
  {
    name: 'boots without volumes',
    run: startup({ nodes: 4, hasZookeeper: true, durationMs: 1_500 }),
    paths: [
      'startup: clone is refused',
      'startup: empty node meets a member',
      'startup: empty nodes run without a member',
      'startup: late node misses a peer',
    ],
  },
  {
    name: 'two lost disks of five',
    run: incidents({ nodes: 5, replicationFactor: 5, incident: 'two lost disks' }),
    paths: ['rebuild: skips a rebuilding source'],
  },
  {
    name: 'a removed node that returns',
    run: incidents({ nodes: 3, incident: 'returning node' }),
    paths: ['ring: peer may have rejoined', 'ring: removed node returns with its directory'],
  },
  {
    name: 'a second cluster',
    run: incidents({ nodes: 3, incident: 'second cluster' }),
    paths: ['founding: root belongs to a running cluster'],
  },
  {
    name: 'two fast clocks',
    run: incidents({ incident: 'two fast clocks' }),
    paths: ['cas: promise is too far ahead', 'put: version bound is too far ahead'],
  },
  {
    name: 'a new address',
    isInCi: true,
    run: procedures({ nodes: 1 }, { sizes: [2], maintenance: ['lose-disk'], moveShare: 1 }),
    paths: ['address: seed publishes a new address'],
  },
  {
    name: 'a founder that loses its disk',
    run: procedures({ nodes: 2, durationMs: 1_500 }, { sizes: [3, 2], maintenance: ['lose-disk'] }),
    paths: [
      'founding: node needs a seed',
      'import: record is stored',
      'import: record is stored as new',
    ],
  },
  {
    name: 'a shrinking cluster',
    run: procedures({ nodes: 5, replicationFactor: 5 }, { sizes: [4] }),
    paths: [
      'hints: dropped by an operator',
      'import: batch leaves a proposal unfinished',
      'repair: node leaves without its backlog',
      'ring: remaining replica streams',
    ],
  },
  {
    name: 'a restore from snapshots',
    isInCi: true,
    run: procedures({ nodes: 3 }, { sizes: [3], restore: 'snapshots', losesSnapshot: true }),
    paths: [
      'rebuild: starts without waiting',
      'restore: node has no snapshot',
      'restore: snapshot is converted',
      'stream: proposal is copied',
    ],
  },
  {
    name: 'a restore from an export',
    isInCi: true,
    run: procedures({ nodes: 1 }, { sizes: [1], restore: 'export' }),
    paths: ['import: batch is stored', 'import: version is raised to the GC threshold'],
  },
  {
    name: 'transactions whose messages fail, beside exports',
    isInCi: true,
    run: lossy({
      ...transactions,
      nodes: 3,
      replicationFactor: 3,
      keys: [7],
      clients: 3,
      restMsMax: 60,
      lockers: 0,
      listers: 0,
      watchers: 0,
      exporters: 3,
      faultKinds: ['kill', 'pause'],
    }),
    paths: [
      'transaction: export completes a commit',
      'transaction: meets a proposal',
      'transaction: meets another intent',
      'transaction: read confirms a failed store',
      'transaction: recovery completes a commit',
      'transaction: recovery finds an abort',
      'transaction: replica catches up before it removes an intent',
      'transaction: request waits for an intent',
    ],
  },
  {
    name: 'transactions on expiring keys, during GC rounds',
    isInCi: true,
    run: safety({ ...transactions, faults: 0, gcAgeMs: 700, expiring: 0.7, ttlMsMax: 300 }),
    paths: [
      'transaction: GC refuses an intent',
      'transaction: recovery aborts a running attempt',
      'transaction: value expires before validation',
    ],
  },
  {
    name: 'transactions during ring changes',
    isInCi: true,
    run: safety({ ...transactions, nodes: 4, faultKinds: ['ring'] }),
    paths: ['transaction: intent is copied'],
  },
];
