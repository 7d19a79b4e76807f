import { defaultCapacity } from '../../../src/base/capacity-limits.ts';
import { byteOrderedPartitioner, hashPartitioner } from '../../../src/model/partitioner.ts';
import { keepsHints } from '../../../src/model/repair-mode.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import { SimulatedCluster, type SimulatedClusterOptions } from '../../support/simulated-cluster.ts';
import { realtimeStartMs, SeededRandom } from '../../support/simulated-time.ts';
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import { AbsentNode } from './absent-node.ts';
import { BulkKeys } from './bulk-keys.ts';
import { Clients, keysOf } from './clients.ts';
import { probeClockSteps } from './clock-steps.ts';
import { differences, endsWithOrphan } from './differences.ts';
import { Expirers } from './expirers.ts';
import { type ExportCounts, Exporters } from './exporters.ts';
import { type Fault, Faults, planFaults } from './faults.ts';
import { idleProblems, transactionRemainsOn } from './idle-nodes.ts';
import { Listers } from './listers.ts';
import { Lockers } from './lockers.ts';
import { probeMissedWrites } from './missed-writes.ts';
import { Prober } from './prober.ts';
import {
  isUnsteered,
  type Profile,
  profileOf,
  withClockSteps,
  withGcRounds,
  withMissedWrites,
  withQuietKeys,
  withThrottledDisks,
  withTypedCallers,
} from './profile.ts';
import { QuietKeys } from './quiet-keys.ts';
import { ScaledCapacity } from './scaled-capacity.ts';
import { Scarcity } from './scarcity.ts';
import { TraceHash } from './trace-hash.ts';
import { withTransactions } from './transactors.ts';
import { TypedClients } from './typed-clients.ts';
import type { TypedCall } from './typed-operation.ts';
import { probeWatchedExpiries } from './watched-expiries.ts';
import { Watchers } from './watchers.ts';
import { drawZones } from './zone-faults.ts';
import { membershipProblems } from './zookeeper-faults.ts';

/**
 * One deterministic simulation: real engines run in virtual time under client load and faults. The
 * faults then end, the cluster recovers, and the checkers verify the history and the final state.
 */
export interface RunOptions {
  readonly seed: number;
  /** Overrides for the seed's profile. */
  readonly profile?: Partial<Profile>;
  /** Indices of the faults to inject; all by default. */
  readonly keptFaults?: readonly number[];
}

export interface RunOutcome {
  /** One message per violation. */
  readonly problems: readonly string[];
  readonly operations: number;
  /** A hash of all frame arrivals and responses with their times, used to check determinism. */
  readonly hash: string;
  readonly faults: readonly Fault[];
  readonly calls: readonly Call[];
  /** The calls that typed clients made during the faults. */
  readonly typedCalls?: readonly TypedCall[];
  readonly exports?: ExportCounts;
}

/** The cluster must recover within this time after the last fault. */
const quietMsMax = 300_000;

function extendedProfileOf({ seed, profile }: RunOptions): Profile {
  const drawn = profileOf(seed, profile);
  const extensions = [
    withGcRounds,
    withTypedCallers,
    withMissedWrites,
    withThrottledDisks,
    withClockSteps,
    withQuietKeys,
  ];
  const extended = isUnsteered(profile)
    ? extensions.reduce((earlier, extend) => extend(seed, earlier), drawn)
    : drawn;
  return withTransactions({ seed, ...(profile && { profile }) }, extended);
}

export async function runSeed({ seed, ...options }: RunOptions): Promise<RunOutcome> {
  const profile = extendedProfileOf({ seed, ...options });
  const random = new SeededRandom(seed);
  const trace = new TraceHash();
  const capacity = new ScaledCapacity(profile.capacityDivisor);
  const scarcity = new Scarcity({ seed, ...options }, capacity.limits);
  const cluster = clusterOf(seed, profile, random, capacity.limits);
  const keys = keysOf(profile);
  const faults = new Faults(cluster, keys);
  cluster.network.delayMs = (from, to) =>
    latencyMs(random, profile.delayMsMax, profile.slowFrames, 1_500) + faults.slownessMs(from, to);
  cluster.network.onArrival = (from, to) => trace.add(`${cluster.time.nowMs}${from}${to}`);
  for (const node of cluster.names) {
    void cluster.boot(node, (random.fraction() * 2 - 1) * profile.clockSkewMsMax);
    cluster.host(node).drift = (random.fraction() * 2 - 1) * profile.clockDriftMax;
  }
  await cluster.time.advance(3_000);
  const bulkKeys = await BulkKeys.load(cluster, profile.bulkKeys);
  const typed = await TypedClients.connect(cluster, seed, profile);
  const absent = new AbsentNode(cluster, seed, profile);
  const planned = [...planFaults(seed, cluster.names, profile), ...absent.faults];
  faults.schedule(planned.filter((_, index) => options.keptFaults?.includes(index) ?? true));
  throttleDisks(cluster, seed, profile, capacity);
  const clients = new Clients(cluster, random, profile);
  const listers = new Listers(cluster, seed, profile, clients.recorder.calls);
  const quiet = new QuietKeys(cluster, seed, profile);
  const watchers = new Watchers(
    cluster,
    seed,
    profile,
    clients.recorder.calls,
    quiet.recorder.calls,
  );
  const lockers = new Lockers(cluster, seed, { clients: profile.lockers, ttlMs: 2_000 });
  if (profile.lockers > 0 && profile.faults > 0 && seed % 3 === 0) lockers.loseGrants();
  const expirers = new Expirers(cluster, seed, profile);
  const exporters = new Exporters(cluster, { seed, ...options }, profile);
  const load = () =>
    exporters.during(
      Promise.all([clients.run(), expirers.run(), absent.run(clients.recorder), typed?.run()]),
    );
  await cluster.time.settle(quiet.during(scarcity.during(cluster, load), 100), 120_000);
  lockers.stop();
  capacity.restore();
  const problems = await quieten(cluster, faults, [...keys, ...quiet.keys], profile);
  if (problems.length === 0) await watchers.catchUp();
  problems.push(...(await exporters.problems()), ...(await lockers.problems()));
  await typed?.finish();
  if (problems.length === 0)
    problems.push(...(await cluster.time.settle(clients.transactors.probe(cluster.ring.nodes))));
  for (const level of ['QUORUM', 'ALL'] as const) {
    await cluster.time.settle(clients.readAll(level), 600_000);
  }
  if (absent.keys.length > 0) await cluster.time.settle(absent.readAll(clients.recorder));
  if (quiet.keys.length > 0) await cluster.time.settle(quiet.readAll(), 600_000);
  await cluster.time.advance(2_000);
  const allKeys = [...keys, ...absent.keys, ...quiet.keys];
  problems.push(...listers.problems, ...(await watchers.problems(allKeys)));
  const { calls } = clients.recorder;
  const isSound = problems.length === 0;
  const { loss } = faults;
  problems.push(
    ...clients.late.map((call) => `no answer within 100 ms of its deadline: ${call}`),
    ...expirers.problems(),
    ...(typed?.problems() ?? []),
    ...cluster.refusals.slice(0, 1),
    ...cluster.audit.problems(),
    ...differences(cluster, allKeys),
    ...quiet.problems(loss),
    ...problemsOf(calls, loss),
  );
  // Inspect replicas only after a clean recovery; otherwise one may be down or corrupt.
  if (isSound) problems.push(...clients.recorder.losses(loss), ...bulkKeys.problems());
  if (problems.length === 0)
    problems.push(...(await probeMissedWrites(cluster, seed, profile, capacity)));
  if (problems.length === 0 && profile.endsWithClockSteps) {
    const context = { cluster, seed, prober: new Prober(cluster.time) };
    await probeClockSteps({ ...context, boot: (node) => faults.boot(node) }, cluster.ring.nodes);
    problems.push(...context.prober.problems);
  }
  if (problems.length === 0) problems.push(...(await probeWatchedExpiries(cluster, seed, profile)));
  for (const call of calls) trace.add(`${call.endMs}${call.outcome}${call.version}`);
  const typedCalls = typed?.calls ?? [];
  for (const call of typedCalls) trace.add(`${call.endMs}${call.outcome}`);
  const counts = { operations: calls.length + typedCalls.length, exports: exporters.counts };
  return { ...counts, problems, hash: trace.hash, faults: planned, calls, typedCalls };
}

/** Lasts until the faults end. The disk queue holds only a few writes, so that the workload fills it. */
function throttleDisks(
  cluster: SimulatedCluster,
  seed: number,
  { throttle }: Profile,
  capacity: ScaledCapacity,
): void {
  if (throttle === undefined) return;
  const random = new SeededRandom(seed * 2 + 40_118);
  capacity.limitDiskQueue(random.pick([1_024, 4_096, 16_384]));
  for (const node of throttle.isEveryDisk ? cluster.names : [random.pick(cluster.names)])
    cluster.disk(node).fileSystem.bytesPerSecond = throttle.bytesPerSecond;
}

/** The cluster of a seed, with no node started yet. */
export function clusterOf(
  seed: number,
  profile: Profile,
  random: SeededRandom,
  capacity = { ...defaultCapacity },
): SimulatedCluster {
  // A cluster that 0.1.0 created has no baseline.
  const hasBaseline = seed % 4 !== 3;
  return new SimulatedCluster({
    ...clusterOptionsOf(seed, profile, random),
    capacity,
    ...(hasBaseline && { versionBaseline: clockAtMs(realtimeStartMs) }),
  });
}

export function clusterOptionsOf(
  seed: number,
  profile: Profile,
  random: SeededRandom,
): SimulatedClusterOptions {
  return {
    nodes: profile.nodes,
    ...(profile.hasZones && { zones: drawZones(seed, profile) }),
    replicationFactor: Math.min(profile.replicationFactor, profile.nodes),
    mode: profile.mode,
    // Both partitioners place numeric keys identically, so only range scans differ.
    partitioner: seed % 2 === 0 ? hashPartitioner : byteOrderedPartitioner,
    seed: seed ^ 0x5eed,
    isDurable: true,
    isAudited: true,
    hintLimits: profile.hintLimits,
    ...gcOptionsOf(profile),
    flushMs: () => 1 + latencyMs(random, profile.flushMsMax - 1, profile.slowFlushes, 300),
    hasZookeeper: profile.hasZookeeper,
    hasTransactions: profile.enablesAfterMs === undefined,
  };
}

export function gcOptionsOf({ gcAgeMs }: Profile): SimulatedClusterOptions {
  if (gcAgeMs === undefined) return {};
  return { tombstoneAgeMs: gcAgeMs, gcTiming: { ageMsMin: gcAgeMs, pollMs: 150 } };
}

export function latencyMs(
  random: SeededRandom,
  usualMsMax: number,
  slowShare: number,
  slowMsMax: number,
): number {
  return random.fraction() < slowShare ? random.below(slowMsMax) : random.below(usualMsMax + 1);
}

/** Ends the faults and waits for the repair backlog to drain. @returns any violations. */
export async function quieten(
  cluster: SimulatedCluster,
  faults: Faults,
  keys: readonly Uint8Array[],
  { mode, lingerMs }: Profile,
): Promise<string[]> {
  // Some faults have delayed effects, such as a failing flush or a graceful shutdown.
  await cluster.time.advance(lingerMs);
  faults.end();
  // A failing flush may still be in flight and stop its node later.
  const isRunning = () => {
    // The node that handled a join may have crashed before the new node could start.
    void cluster.bootNewcomers();
    for (const node of cluster.names) faults.boot(node);
    return cluster.names.every((node) => cluster.isUp(node));
  };
  const isQuiet = () =>
    isRunning() &&
    cluster.isRingSettled() &&
    cluster.ring.nodes.every((node) => isBootstrapped(cluster, node)) &&
    cluster.ring.nodes.every((node) => transactionRemainsOn(cluster, node) === undefined) &&
    cluster.owesNothing();
  try {
    await cluster.time.until(isRunning, 30_000, 200);
    // Read every record to expose latent corruption, which the scrub would take a day to find.
    differences(cluster, keys);
    const all = { start: new Uint8Array(), limit: 2 ** 20, bytesMax: 2 ** 30 };
    for (const node of cluster.names) cluster.engine(node).parts.storage.range(all);
    await cluster.time.until(isQuiet, quietMsMax, 200);
  } catch {
    const waits = cluster.names.filter((node) => !isBootstrapped(cluster, node));
    const remains = cluster.names.flatMap((node) => transactionRemainsOn(cluster, node) ?? []);
    return [
      `not quiet ${quietMsMax / 1_000} s after the last fault: ${[...waits, ...remains].join(', ')}`,
    ];
  }
  const problems = [...(await membershipProblems(cluster)), ...(await idleProblems(cluster))];
  // Let stale clock skew samples age out.
  await cluster.time.advance(2_000);
  // No hint or mark covers a write that is first stored after its coordinator has given it up.
  const tracked = keepsHints(mode) ? keys.filter((key) => !endsWithOrphan(cluster, key)) : [];
  const stale = differences(cluster, tracked);
  return [...problems, ...stale.map((problem) => `${problem}, and no hint or mark tells of it`)];
}

function isBootstrapped(cluster: SimulatedCluster, node: string): boolean {
  if (!cluster.isUp(node)) return false;
  const { rebuild, storage } = cluster.engine(node).parts;
  const isHealed = rebuild?.status().isOver !== false && storage.corrupt.size === 0;
  return isHealed && storage.proposals.count === 0;
}
