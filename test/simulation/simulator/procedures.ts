/**
 * The `procedures` mode: an operator grows a cluster, shrinks it again, and changes, backs up and
 * rebuilds it on the way, under client load and faults. Some seeds then restore a backup into a second
 * cluster and operate that one too. The others lose most disks and salvage the rest.
 */
import assert from 'node:assert/strict';
import { keepsHints } from '../../../src/model/repair-mode.ts';
import { clockAtMs, formatVersion } from '../../../src/model/version.ts';
import { realtimeStartMs, SeededRandom } from '../../support/simulated-time.ts';
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import { Backups, rethrowUnlessFailedRequest } from './backups.ts';
import { Clients } from './clients.ts';
import { type Acknowledged, ColdKeys } from './cold-keys.ts';
import { type ExportCounts, Exporters } from './exporters.ts';
import { type Fault, Faults, isDiskFault, planFaults } from './faults.ts';
import { Listers } from './listers.ts';
import { Lockers } from './lockers.ts';
import { OperatedCluster } from './operated-cluster.ts';
import { Operator } from './operator.ts';
import { type Profile, profileOf } from './profile.ts';
import {
  fencingToken,
  importSlowly,
  missingWrites,
  placeSnapshots,
  unrebuiltWrites,
} from './restores.ts';
import {
  clusterOptionsOf,
  latencyMs,
  quieten,
  type RunOptions,
  type RunOutcome,
} from './run-seed.ts';
import { salvageProblems } from './salvages.ts';
import { Scarcity } from './scarcity.ts';
import { TraceHash } from './trace-hash.ts';
import { withTransactions } from './transactors.ts';

const superviseEveryMs = 8_000;
const exportAgeMs = 8 * 60 * 60 * 1_000;
/** A run lasts minutes, and has hundreds of keys. */
const exportScale = 8;
const lifeMsMax = 60 * 60 * 1_000;

/** The procedures that keep the size of the cluster, in the proportions in which seeds draw them. */
const maintenanceKinds = ['rearrange', 'rearrange', 'replace', 'lose-disk'] as const;

/** What the operator does in one run. */
interface Plan {
  /** The numbers of nodes to which the cluster grows or shrinks, in order. */
  readonly sizes: readonly number[];
  /** The operator draws one of these procedures at each size, and sometimes in between. */
  readonly maintenance: readonly (typeof maintenanceKinds)[number][];
  /** The probability that a node changes its address at each size. */
  readonly moveShare: number;
  readonly restore: 'none' | 'export' | 'snapshots';
  readonly losesSnapshot: boolean;
}

export interface ProceduresOptions extends RunOptions {
  /** Overrides for the seed's plan. */
  readonly plan?: Partial<Plan>;
}

export async function runProceduresSeed(options: ProceduresOptions): Promise<RunOutcome> {
  const run = new ProceduresRun(options);
  await run.run().catch((error: unknown) => run.problems.push(String(error)));
  return run.outcome();
}

function proceduresProfileOf(seed: number, wanted: Partial<Profile> = {}): Profile {
  const random = new SeededRandom(seed * 2 + 21);
  const base = profileOf(seed, { nodes: 3, bulkKeys: 0 });
  // The operator causes all ring changes and data loss, and the locks need agreeing clocks.
  const kinds = base.faultKinds.filter((kind) => !isDiskFault(kind) && kind !== 'clock');
  return {
    ...base,
    nodes: random.pick([1, 1, 1, 2, 3, 3, 3, 4, 5]),
    replicationFactor: random.pick([3, 3, 3, 2, 5]),
    isMixed: false,
    clients: random.pick([3, 6]),
    restMsMax: random.pick([300, 600]),
    durationMs: 3_000,
    clockSkewMsMax: Math.min(base.clockSkewMsMax, 100),
    clockDriftMax: 0,
    faults: random.pick([0, 1, 2, 4]),
    faultKinds: kinds.length > 0 ? kinds : ['kill'],
    lockers: random.pick([0, 0, 0, 3]),
    listers: random.pick([0, 0, 0, 1]),
    ...(seed % 6 === 3 && { gcAgeMs: 3_000 }),
    ...wanted,
  };
}

function drawPlan(random: SeededRandom): Plan {
  const peak = random.pick([2, 2, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 5, 6, 8]);
  return {
    sizes: [peak, random.pick([1, 1, 2, 3, peak])],
    maintenance: maintenanceKinds,
    moveShare: 0.3,
    restore: random.pick(['none', 'none', 'export', 'snapshots', 'snapshots'] as const),
    losesSnapshot: random.fraction() < 0.6,
  };
}

/** A cluster with the objects that act on it. */
interface Site {
  readonly cluster: OperatedCluster;
  readonly faults: Faults;
  readonly operator: Operator;
  readonly profile: Profile;
}

class ProceduresRun {
  readonly problems: string[] = [];
  readonly #options: RunOptions;
  readonly #profile: Profile;
  readonly #plan: Plan;
  /** For timing and workloads. How often it is used depends on the server's behavior. */
  readonly #random: SeededRandom;
  /** For the choice of procedures, so that a seed keeps them when the server changes. */
  readonly #choices: SeededRandom;
  /** For address changes, so that they leave a seed's other procedures as they are. */
  readonly #moves: SeededRandom;
  readonly #scarcity: Scarcity;
  readonly #trace = new TraceHash();
  readonly #planned: Fault[] = [];
  readonly #histories: Call[][] = [];
  readonly #sites: Site[] = [];
  readonly #exports: ExportCounts = { started: 0, completed: 0 };

  constructor(options: ProceduresOptions) {
    this.#options = options;
    this.#scarcity = new Scarcity(options);
    const profile = proceduresProfileOf(options.seed, options.profile);
    // The founder of a cluster enables transactions.
    this.#profile = { ...withTransactions(options, profile, 8), enablesAfterMs: undefined };
    this.#choices = new SeededRandom(options.seed * 2 + 22);
    this.#moves = new SeededRandom(options.seed * 2 + 91);
    this.#random = new SeededRandom(this.#choices.below(1e9));
    this.#plan = { ...drawPlan(this.#choices), ...options.plan };
  }

  async run(): Promise<void> {
    const { sizes, restore, losesSnapshot } = this.#plan;
    const site = this.#start(this.#newCluster(this.#profile), this.#profile);
    const backups = await this.#operate(site, sizes);
    if (this.problems.length > 0) return;
    if (restore === 'none') {
      this.problems.push(...(await salvageProblems(site.cluster, this.#options.seed)));
      return;
    }
    const restored = await (restore === 'export'
      ? this.#restoreExport(site, backups)
      : this.#restoreSnapshots(site, backups, losesSnapshot));
    await this.#operate(restored, [restored.cluster.names.length]);
  }

  outcome(): RunOutcome {
    const calls = this.#histories.flat();
    for (const call of calls) this.#trace.add(`${call.endMs}${call.outcome}${call.version}`);
    const problems = [
      ...this.problems,
      ...this.#sites.flatMap(({ cluster }) => cluster.refusals.slice(0, 1)),
      ...this.#sites.flatMap(({ cluster }) => cluster.audit.problems()),
    ];
    const log = this.#sites.flatMap(({ operator }) => operator.log);
    if (problems.length > 0) problems.push(`the operator's actions:\n    ${log.join('\n    ')}`);
    return {
      problems,
      calls,
      operations: calls.length,
      exports: this.#exports,
      hash: this.#trace.hash,
      faults: this.#planned,
    };
  }

  #newCluster(profile: Profile, seed = this.#options.seed): OperatedCluster {
    const options = clusterOptionsOf(seed, profile, this.#random);
    const { replicationFactor } = profile;
    // The shortest retention makes tombstone GC rounds overlap the procedures.
    return new OperatedCluster({
      ...options,
      replicationFactor,
      capacity: this.#scarcity.limits,
      ...(seed % 6 === 0 && profile.gcAgeMs === undefined && { tombstoneAgeMs: 31_000 }),
    });
  }

  /** Starts every node, after the last write of any earlier cluster. */
  #start(cluster: OperatedCluster, profile: Profile, delayMs = 1_000): Site {
    const random = this.#random;
    const faults = new Faults(cluster, []);
    cluster.time.skip(delayMs + (this.#sites.at(-1)?.cluster.time.nowMs ?? 0));
    cluster.network.delayMs = (from, to) =>
      latencyMs(random, profile.delayMsMax, profile.slowFrames / 4, 1_500) +
      faults.slownessMs(from, to);
    cluster.network.onArrival = (from, to) => this.#trace.add(`${cluster.time.nowMs}${from}${to}`);
    for (const node of cluster.names) {
      cluster.host(node).skewMs = (random.fraction() * 2 - 1) * profile.clockSkewMsMax;
      cluster.time.at(cluster.time.nowMs + random.below(2_000), () => faults.boot(node));
    }
    // Like a process supervisor, which restarts a node after a disk error.
    const supervise = () => {
      for (const node of cluster.names) faults.boot(node);
      cluster.time.at(cluster.time.nowMs + superviseEveryMs, supervise);
    };
    cluster.time.at(cluster.time.nowMs + superviseEveryMs, supervise);
    const operator = new Operator(cluster, new SeededRandom(this.#choices.below(1e9)), faults);
    const site = { cluster, faults, profile, operator };
    this.#sites.push(site);
    this.#injectFaults(site);
    return site;
  }

  /** Takes the cluster through the given sizes, then ends the faults and checks the history. */
  async #operate(site: Site, sizes: readonly number[]): Promise<Backups> {
    const { cluster, faults, operator, profile } = site;
    const { time } = cluster;
    const { seed } = this.#options;
    await time.settle(operator.untilWhole(), lifeMsMax);
    const clients = new Clients(cluster, this.#random, profile);
    const { recorder } = clients;
    this.#histories.push(recorder.calls);
    const coldKeys = new ColdKeys(cluster, this.#random, recorder);
    const backups = new Backups(cluster, this.#random, { recorder, coldKeys });
    const lockers = new Lockers(cluster, seed, { clients: profile.lockers, ttlMs: 2_000 });
    const background = Promise.all([coldKeys.run(), backups.run()]);
    const exporters = new Exporters(cluster, this.#options, profile, exportScale);
    const steps = exporters.during(this.#steps(site, sizes, clients)).finally(() => {
      for (const workload of [coldKeys, backups, lockers]) workload.stop();
    });
    await time.settle(Promise.all([steps, background]), lifeMsMax);
    // Replicas purge tombstones at different times, so only keys without deletes are compared on disk.
    this.problems.push(
      ...(await quieten(cluster, faults, [...coldKeys.keys, ...operator.lastWrites], profile)),
      ...(await exporters.problems()),
      ...(await lockers.problems()),
    );
    if (this.problems.length === 0)
      this.problems.push(...(await time.settle(clients.transactors.probe(cluster.ring.nodes))));
    this.#exports.started += exporters.counts.started;
    this.#exports.completed += exporters.counts.completed;
    await time.settle(Promise.all([clients.readAll('QUORUM'), coldKeys.readAll()]), lifeMsMax);
    this.problems.push(
      ...coldKeys.problems,
      ...backups.problems,
      ...(await time.settle(missingWrites(cluster, backups.imported))),
      ...clients.late.map((call) => `no answer within 100 ms of its deadline: ${call}`),
      ...problemsOf(recorder.calls, { isDiskLost: true }),
    );
    return backups;
  }

  async #steps(site: Site, sizes: readonly number[], clients: Clients): Promise<void> {
    const { cluster, operator, profile } = site;
    const random = this.#choices;
    const moves = this.#moves;
    const step = async (procedure: () => Promise<void>, draws = random) => {
      this.#injectFaults(site, draws);
      const listers = new Listers(cluster, draws.below(1e6), profile, clients.recorder.calls);
      const load = this.#scarcity.during(cluster, () => clients.run());
      await Promise.all([load, cluster.time.sleep(draws.below(1_500)).then(procedure)]);
      this.problems.push(...listers.problems);
      if (keepsHints(profile.mode)) await operator.untilLastWritesConverge();
    };
    const loseDisk = async () => {
      operator.loseDisk();
      await operator.untilWhole();
    };
    const procedures = {
      rearrange: () => operator.rearrange(),
      replace: () => operator.replace(),
      'lose-disk': loseDisk,
    };
    const { maintenance, moveShare } = this.#plan;
    const others = maintenance.map((kind) => procedures[kind]);
    for (const size of sizes) {
      for (let left = Math.abs(size - cluster.names.length); left > 0; left--) {
        await step(() => (cluster.names.length < size ? operator.grow() : operator.shrink()));
        if (random.fraction() < 0.15) await step(random.pick(others));
      }
      await step(random.pick(others));
      if (moves.fraction() < moveShare) await step(() => operator.changeAddress(moves), moves);
    }
    await operator.untilWhole();
  }

  #injectFaults({ cluster, faults, profile }: Site, draws = this.#choices): void {
    const { keptFaults } = this.#options;
    const planned = planFaults(draws.below(1e9), cluster.names, profile);
    const first = this.#planned.length;
    this.#planned.push(
      ...planned.map((fault) => ({ ...fault, atMs: cluster.time.nowMs + fault.atMs })),
    );
    faults.schedule(planned.filter((_, index) => keptFaults?.includes(first + index) ?? true));
  }

  async #restoreExport(old: Site, backups: Backups): Promise<Site> {
    const backup = await this.#untilBackedUp(
      old,
      () => backups.lastExport,
      () => backups.export(),
    );
    const profile = {
      ...this.#restoredProfile(),
      nodes: this.#choices.pick([1, 3, 4]),
      gcAgeMs: 3_000,
    };
    // Another seed gives the new cluster another ID.
    const cluster = this.#newCluster(profile, this.#options.seed + 1);
    const site = this.#start(cluster, profile, exportAgeMs);
    await cluster.time.settle(importSlowly(cluster, backup), lifeMsMax);
    await this.#checkRestored(old, site, backup.acknowledged);
    return site;
  }

  async #restoreSnapshots(old: Site, backups: Backups, losesOne: boolean): Promise<Site> {
    const backup = await this.#untilBackedUp(
      old,
      () => backups.lastSnapshots,
      () => backups.snapshot(),
    );
    const profile = this.#restoredProfile();
    const cluster = this.#newCluster(profile);
    const isMissing = backup.isRedundant && losesOne;
    const missing = isMissing ? this.#choices.pick([...backup.snapshots.keys()]) : undefined;
    placeSnapshots(cluster, backup, missing);
    if (old.cluster.zookeeper) cluster.zookeeper?.copyFrom(old.cluster.zookeeper);
    if (cluster.zookeeper?.hasCluster) cluster.zookeeper.deleteAll(cluster.zookeeperRoot);
    const site = this.#start(cluster, profile);
    site.operator.log.push(
      `restore ${cluster.names.join(', ')}${missing ? ` without a snapshot of ${missing}` : ''}`,
    );
    const unrebuilt = missing ? unrebuiltWrites(cluster, missing, backup.acknowledged) : [];
    await this.#checkRestored(old, site, backup.acknowledged);
    this.problems.push(...(await cluster.time.settle(Promise.resolve(unrebuilt), lifeMsMax)));
    return site;
  }

  /** The newest backup that survived the faults, or else a new one. */
  async #untilBackedUp<Backup>(
    { cluster }: Site,
    last: () => Backup | undefined,
    take: () => Promise<void>,
  ): Promise<Backup> {
    for (let tries = 0; last() === undefined && tries < 10; tries++) {
      await cluster.time.settle(take().catch(rethrowUnlessFailedRequest), lifeMsMax);
    }
    return last() ?? assert.fail('no backup succeeded after the faults had ended');
  }

  /** The restored keys have values that the new history cannot explain, so clients use other keys. */
  #restoredProfile(): Profile {
    return {
      ...this.#profile,
      keys: this.#profile.keys.map((key) => key ^ 32),
      counters: 0,
      lockers: 0,
    };
  }

  /** Clients are waiting at every node while the restored cluster starts. */
  async #checkRestored(
    old: Site,
    { cluster, operator }: Site,
    acknowledged: Acknowledged,
  ): Promise<void> {
    // No fencing token of the old cluster exceeds this version.
    const highest = formatVersion({
      clock: clockAtMs(realtimeStartMs + old.cluster.time.nowMs + 500),
      node: '',
    });
    const tokens = Promise.all(
      cluster.names.map((node) => fencingToken(cluster, node, `lock:${node}`)),
    );
    const checks = Promise.all([
      missingWrites(cluster, acknowledged),
      tokens,
      operator.untilWhole(),
    ]);
    const [missing, issued] = await cluster.time.settle(checks, lifeMsMax);
    const low = issued.filter((token) => token !== undefined && token < highest);
    this.problems.push(
      ...missing,
      ...low.map((token) => `fencing token ${token} is below those from before the restore`),
    );
  }
}
