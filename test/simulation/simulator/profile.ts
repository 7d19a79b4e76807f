import { type RepairMode, repairModes } from '../../../src/model/repair-mode.ts';
import type { HintLimits } from '../../../src/server/hinted-handoff/hint-store.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import type { FaultKind } from './faults.ts';
import type { Incident } from './incident-kinds.ts';
import { zonedSizes } from './zone-faults.ts';

/**
 * The cluster, workload and fault settings derived from a seed. Each seed disables most features
 * and stresses the rest, so rare combinations occur ("Swarm Testing", Groce et al., 2012). Limits
 * are lowered until runs reach them, as with FoundationDB's "buggify".
 */
export interface Profile {
  /** For the `incidents` mode; drawn from the seed by default. */
  readonly incident?: Incident;
  readonly nodes: number;
  /** Whether the nodes run in three zones that fail as a whole. No seed chooses this by itself. */
  readonly hasZones?: boolean;
  readonly replicationFactor: number;
  readonly mode: RepairMode;
  readonly keys: readonly number[];
  /** Whether clients also use ONE, TWO and THREE. */
  readonly isMixed: boolean;
  readonly clients: number;
  /** The duration of the workload. */
  readonly durationMs: number;
  /** The longest pause between a client's calls. */
  readonly restMsMax: number;
  readonly timeoutsMs: readonly number[];
  /** Fractions: of calls that write, of writes that delete, and of puts with a TTL. */
  readonly writes: number;
  readonly deletes: number;
  readonly expiring: number;
  /** The fraction of calls that are conditional writes or increments. */
  readonly conditional: number;
  /** How many keys are counters. The first only adds 1; the second has other steps and CAS. */
  readonly counters: 0 | 1 | 2;
  /** The TTL of the second counter. */
  readonly counterTtlMs: number | undefined;
  /** How many typed clients contend for a lock. */
  readonly lockers: number;
  /** How many clients change the TTL of a key. */
  readonly expirers: number;
  /** How many keys are preloaded, so that streams fill their batches. */
  readonly bulkKeys: number;
  /** How many clients list, and how many watch. */
  readonly listers: number;
  readonly watchers: number;
  /** How many clients export one instant; see `exporters.ts`. Drawn from the seed by default. */
  readonly exporters?: number;
  readonly ttlMsMax: number;
  /** For the `dense` mode: every write is a put with this TTL, which renews the key. */
  readonly renewedTtlMs?: number;
  /** How many keys are written only a few times, and read only at the end. */
  readonly quietKeys?: number;
  /** The usual maximum network delay, and the fraction of frames that take much longer. */
  readonly delayMsMax: number;
  readonly slowFrames: number;
  readonly flushMsMax: number;
  readonly slowFlushes: number;
  readonly hintLimits: Partial<HintLimits>;
  /** Whether the nodes use ZooKeeper, which then has faults of its own. */
  readonly hasZookeeper: boolean;
  readonly clockSkewMsMax: number;
  readonly clockDriftMax: number;
  readonly faults: number;
  readonly faultKinds: readonly FaultKind[];
  readonly faultMsMax: number;
  /** How long faults may continue after the workload ends. */
  readonly lingerMs: number;
  /** A tombstone age so short that GC rounds run during the faults. */
  readonly gcAgeMs?: number;
  /** How long a node is absent with hints and requests that GC rounds then overtake. */
  readonly absenceMs?: number;
  /** How many callers use the typed client, over faulty connections. */
  readonly typedCallers?: number;
  /** Divides all capacity limits while the workload runs. */
  readonly capacityDivisor?: number;
  /** The throughput of one or all disks while the workload runs, behind scaled limits. */
  readonly throttle?: { readonly bytesPerSecond: number; readonly isEveryDisk: boolean };
  /** Whether limits are small; see `scarcity.ts`. Drawn from the seed by default. */
  readonly hasSmallLimits?: boolean;
  /** The fraction of values that are too long for a promise or a cached ballot. */
  readonly largeValues?: number;
  /** For the `dense` mode: whether single messages fail, and whether one replica is down. */
  readonly isLossy?: boolean;
  readonly hasBareQuorum?: boolean;
  /** How many keys are written during one more fault, after the cluster has recovered. */
  readonly missedWrites?: number;
  /** Whether all clocks step while locks are held, after the cluster has recovered. */
  readonly endsWithClockSteps?: boolean;
  /** Whether clients run transactions; see `transactors.ts`. This and the next four are drawn by default. */
  readonly hasTransactions?: boolean;
  readonly transactors?: number;
  /** How many keys only those clients write. */
  readonly transactionKeys?: number;
  /** The fraction of their steps that use the keys of the other clients. */
  readonly sharedSteps?: number;
  /** If set, the cluster starts as an upgraded one, and enables transactions this long into the workload. */
  readonly enablesAfterMs?: number | undefined;
}

const allKeys = [7, 8, 70, 130, 200, 255, 0];

/** Whether the seed alone decides the run, as in a sweep. */
export function isUnsteered(wanted: Partial<Profile> = {}): boolean {
  return Object.keys(wanted).every((name) => name === 'hasZones' || name === 'hasTransactions');
}

/** Derives a profile from a seed, with `wanted` as overrides. */
export function profileOf(seed: number, wanted: Partial<Profile> = {}): Profile {
  const random = new SeededRandom(seed * 2 + 1);
  const chance = (share: number) => random.fraction() < share;
  const nodes =
    wanted.nodes ?? random.pick(wanted.hasZones ? zonedSizes : [1, 2, 3, 3, 3, 4, 4, 4, 5, 6, 8]);
  const workloads = new SeededRandom(seed * 2 + 11);
  // Preloading changes the faults, so a caller that chooses them must also ask for it.
  const mayPreload = nodes >= 3 && wanted.faults === undefined && wanted.faultKinds === undefined;
  const drawnKeys = workloads.fraction() < 0.05 ? workloads.pick([2_500, 4_500]) : 0;
  const bulkKeys = wanted.bulkKeys ?? (mayPreload ? drawnKeys : 0);
  const isRebuildingBulk = bulkKeys > 0 && (nodes === 3 || workloads.fraction() < 0.4);
  const isLosingDisk = nodes >= 3 && (chance(0.06) || isRebuildingBulk);
  const kinds = faultKindsOf(random, nodes, isLosingDisk);
  const votes = new SeededRandom(seed * 2 + 3);
  const watches = new SeededRandom(seed * 2 + 5);
  const profile: Profile = {
    nodes,
    replicationFactor: chance(0.9) ? 3 : random.pick([2, 4, 5]),
    mode: random.pick(repairModes),
    keys: allKeys.slice(0, random.pick([1, 2, 3, 5])),
    isMixed: chance(0.3),
    clients: random.pick([6, 12, 24, 40]),
    durationMs: random.pick([1_500, 3_000, 6_000]),
    restMsMax: random.pick([20, 100, 300]),
    timeoutsMs: chance(0.5) ? [2_000] : [random.pick([30, 60, 150]), 500, 5_000],
    writes: random.pick([0.3, 0.5, 0.8]),
    deletes: random.pick([0, 0.2]),
    expiring: chance(0.2) ? 0.3 : 0,
    ttlMsMax: random.pick([50, 1_000, 4_000]),
    delayMsMax: random.pick([1, 3, 8, 30]),
    slowFrames: chance(0.3) ? 0.02 : 0,
    flushMsMax: random.pick([1, 5, 25]),
    slowFlushes: chance(0.2) ? 0.02 : 0,
    hintLimits: chance(0.3) ? { hintsPerTargetMax: random.pick([1, 2, 4]) } : {},
    hasZookeeper: chance(0.4),
    clockSkewMsMax: random.pick([0, 0, 100, 240]),
    clockDriftMax: chance(0.2) ? 0.02 : 0,
    faults: random.pick([0, 2, 4, 8]),
    faultKinds: wanted.hasZones ? [...kinds, 'relabel'] : kinds,
    faultMsMax: random.pick([300, 1_500, 4_000]),
    lingerMs: random.pick([0, 0, 2_000, 5_000]),
    conditional: votes.pick([0, 0.3, 0.3, 0.6, 0.8]),
    counters: votes.pick([0, 0, 0, 1, 2, 2]),
    counterTtlMs: workloads.pick([0, 0, 20, 300, 2_500]) || undefined,
    lockers: workloads.fraction() < 0.15 ? workloads.pick([3, 4]) : 0,
    expirers: 0,
    bulkKeys,
    watchers: watches.pick([0, 0, 1, 2, 4]),
    listers: watches.pick([0, 0, 1, 2, 4]),
    largeValues: watches.pick([0, 0, 0.3, 0.8]),
  };
  const streaming = bulkKeys > 0 && streamingOf(workloads, profile);
  const hasTtls = (wanted.expiring ?? profile.expiring) > 0;
  const expirers = hasTtls && !streaming ? new SeededRandom(seed * 2 + 23).pick([0, 0, 3, 6]) : 0;
  return { ...profile, expirers, ...streaming, ...wanted };
}

/** In a third of the seeds, a workload that leaves keys absent long enough for GC to collect them. */
export function withGcRounds(seed: number, profile: Profile): Profile {
  const random = new SeededRandom(seed * 2 + 31);
  if (random.fraction() >= 0.36 || profile.bulkKeys > 0) return profile;
  return {
    ...profile,
    gcAgeMs: random.pick([700, 700, 1_500]),
    keys: [7, 8, 9, 10, 11, 12, 70, 130],
    clients: random.pick([6, 12]),
    durationMs: 10_000,
    restMsMax: 900,
    deletes: 0.5,
    faults: Math.max(2, profile.faults),
    faultMsMax: random.pick([1_500, 4_000, 8_000]),
    ...(random.fraction() < 0.5 && {
      absenceMs: 4_500,
      mode: 'BOTH',
      faults: Math.min(2, profile.faults),
    }),
  };
}

/** In a quarter of the seeds, callers of the typed client replace most of the direct callers. */
export function withTypedCallers(seed: number, profile: Profile): Profile {
  const random = new SeededRandom(seed * 2 + 18_364);
  if (random.fraction() >= 0.26 || profile.bulkKeys > 0) return profile;
  return {
    ...profile,
    typedCallers: random.pick([4, 8, 12]),
    capacityDivisor: random.pick([1, 1, 1, 256, 512, 1_024]),
    clients: Math.min(profile.clients, 4),
    // Lists of all keys would copy the large values again and again.
    listers: 0,
  };
}

/** In half of the seeds, a final check of hinted handoff, read repair or anti-entropy. */
export function withMissedWrites(seed: number, profile: Profile): Profile {
  return { ...profile, missedWrites: new SeededRandom(seed * 2 + 72).pick([0, 0, 20, 60]) };
}

/** Seeds with watchers end with a step of one clock instead. */
export function withClockSteps(_seed: number, profile: Profile): Profile {
  const { bulkKeys, watchers } = profile;
  return { ...profile, endsWithClockSteps: bulkKeys + watchers === 0 };
}

/** In the seeds with watchers, GC rounds or ring changes, keys on which a missed record stays missing. */
export function withQuietKeys(_seed: number, profile: Profile): Profile {
  const { bulkKeys, faultKinds, gcAgeMs, watchers } = profile;
  const isUseful = watchers > 0 || gcAgeMs !== undefined || faultKinds.includes('ring');
  return isUseful && bulkKeys === 0 ? { ...profile, quietKeys: 16 } : profile;
}

/** In a sixth of the seeds, disks that are too slow for the workload. */
export function withThrottledDisks(seed: number, profile: Profile): Profile {
  const random = new SeededRandom(seed * 2 + 40_117);
  if (random.fraction() >= 1 / 6 || profile.bulkKeys > 0) return profile;
  const bytesPerSecond = random.pick([8_000, 32_000, 128_000]);
  return { ...profile, throttle: { bytesPerSecond, isEveryDisk: random.fraction() < 0.3 } };
}

/** Settings under which preloaded keys are likely to be streamed. */
function streamingOf(random: SeededRandom, { faultKinds, clients }: Profile): Partial<Profile> {
  const streaming: FaultKind = faultKinds.includes('lose-disk') ? 'lose-disk' : 'ring';
  return {
    faults: 6,
    faultKinds: [...faultKinds, ...faultKinds.map(() => streaming)],
    // Any request shrinks the batches, so only an idle cluster reaches their limit.
    clients: random.pick([0, clients]),
    lockers: 0,
    // These clients would read every preloaded key again and again.
    listers: 0,
    watchers: 0,
  };
}

function faultKindsOf(random: SeededRandom, nodes: number, isLosingDisk: boolean): FaultKind[] {
  const all: readonly FaultKind[] = [
    ...(['kill', 'kill-all', 'stop', 'pause', 'io-error', 'full', 'low-space', 'stall'] as const),
    // A single node has no peers to compare clocks with, so its clock is correct by definition.
    ...(nodes > 1 ? (['isolate', 'cut', 'reset', 'slow', 'clock'] as const) : []),
    // Two bad copies can lose a key, so corruption hits one node and is never combined with disk
    // loss.
    ...(nodes > 1 && !isLosingDisk ? (['damage'] as const) : []),
  ];
  const kinds = all.filter(() => random.fraction() < 0.4);
  if (nodes > 3 && random.fraction() < 0.4) kinds.push('ring');
  if (isLosingDisk) kinds.push('lose-disk', 'corrupt-metadata');
  return kinds.length === 0 ? [random.pick(all)] : kinds;
}
