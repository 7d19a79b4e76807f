/**
 * Liveness mode: a healthy majority must serve every operation.
 *
 * The safety mode heals every fault before its final checks, so it cannot see an operation that
 * fails for as long as one node is down. As in TigerBeetle's simulator, this mode heals only a
 * majority and makes the other faults permanent:
 *
 * 1. Write keys, and age them until they are below the GC threshold of their tokens.
 * 2. Inject random faults under load, while the next GC round is due.
 * 3. Heal the majority and restart some of it. Every probe must succeed within a bound, with retries.
 * 4. Up to two weeks later, every probe must succeed at its first try, and status must be truthful.
 * 5. In some runs, fill the majority's disks under load. Reads and deletes must continue.
 *
 * Some runs also step all clocks under lock contention, after phase 1 or before phase 4. Two in three
 * also check one situation on a second cluster: see `busy-ring.ts` and `slow-disks.ts`.
 */
import assert from 'node:assert/strict';
import { timeoutMsDefault } from '../../../src/base/limits.ts';
import { everything } from '../../../src/model/key-range.ts';
import { connectClient } from '../../support/simulated-client.ts';
import { type SimulatedCluster, textValue } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { firstKeys } from '../../support/workloads/queue-head.ts';
import { numberedKeys, storeKeys } from '../../support/workloads/stored-keys.ts';
import { problemsOf } from '../checkers/check-history.ts';
import { probeBusyRing } from './busy-ring.ts';
import { Clients, keysOf } from './clients.ts';
import { probeClockSteps } from './clock-steps.ts';
import { Exporters, exportAll } from './exporters.ts';
import { type Fault, Faults, planFaults } from './faults.ts';
import { probeFullDisks } from './full-disks.ts';
import { idleProblems } from './idle-nodes.ts';
import { keyOnToken } from './key-on-token.ts';
import { type LivenessProfile, livenessProfileOf } from './liveness-profile.ts';
import {
  intermittentFaults,
  type PermanentFault,
  permanentFaults,
  pickUnhealthy,
} from './permanent-faults.ts';
import { FailedRequest, Prober } from './prober.ts';
import { clusterOf, type RunOptions, type RunOutcome } from './run-seed.ts';
import { Scarcity } from './scarcity.ts';
import { probeSlowDisks } from './slow-disks.ts';
import { statusProblems } from './status-checks.ts';
import { TraceHash } from './trace-hash.ts';
import { withTransactions } from './transactors.ts';

/** With default settings, a GC round is due this long after a key expires. */
const gcDueMs = 11 * 60_000;
/** Time for links to reconnect and clocks to be compared after a skip. */
const reconnectMs = 4_000;
const phaseMsMax = 300_000;

export interface LivenessOptions extends RunOptions {
  readonly profile?: Partial<LivenessProfile>;
  /** Replaces the random permanent faults. */
  readonly permanentFault?: PermanentFault | undefined;
}

const situations = {
  none: async () => [],
  'busy ring': (options: RunOptions) => probeBusyRing(options.seed, {}, scarcityOf(options).limits),
  'slow disks': ({ seed }: RunOptions) => probeSlowDisks(seed),
};

function scarcityOf(options: RunOptions): Scarcity {
  const scarcity = new Scarcity(options);
  const { limits } = scarcity;
  // The probes run concurrently, and must succeed on slow links. An evicted promise preempts the ballots of
  // other keys, and a call that waits for room in a pipeline uses up its timeout.
  for (const name of ['promisedBallotsMax', 'pipelineCallsMax'] as const)
    Object.assign(limits, { [name]: Math.max(limits[name], 256) });
  return scarcity;
}

export async function runLivenessSeed(options: LivenessOptions): Promise<RunOutcome> {
  const { situation } = livenessProfileOf(options.seed, options.profile);
  const problems = await situations[situation](options);
  const outcome = await new LivenessRun(options).run();
  return { ...outcome, problems: [...problems, ...outcome.problems] };
}

class LivenessRun {
  readonly #options: LivenessOptions;
  readonly #profile: LivenessProfile;
  readonly #random: SeededRandom;
  readonly #scarcity: Scarcity;
  readonly #cluster: SimulatedCluster;
  readonly #faults: Faults;
  readonly #clients: Clients;
  readonly #prober: Prober;
  readonly #exporters: Exporters;
  readonly #trace = new TraceHash();

  constructor(options: LivenessOptions) {
    this.#options = options;
    const profile = livenessProfileOf(options.seed, options.profile);
    // Enabling transactions needs every node.
    this.#profile = { ...withTransactions(options, profile, 3), enablesAfterMs: undefined };
    this.#random = new SeededRandom(options.seed);
    this.#scarcity = scarcityOf(options);
    const { limits } = this.#scarcity;
    this.#cluster = clusterOf(options.seed, this.#profile, this.#random, limits);
    this.#faults = new Faults(this.#cluster, keysOf(this.#profile));
    this.#clients = new Clients(this.#cluster, this.#random, this.#profile);
    this.#prober = new Prober(this.#cluster.time);
    this.#exporters = new Exporters(this.#cluster, options, this.#profile);
  }

  async run(): Promise<RunOutcome> {
    const { seed, keptFaults, permanentFault } = this.#options;
    const cluster = this.#cluster;
    const { time, network } = cluster;
    const planned = planFaults(seed, cluster.names, this.#profile);
    const unhealthy = pickUnhealthy(cluster.ring, planned, this.#random, permanentFault);
    const healthy = () => cluster.names.filter((node) => !unhealthy.has(node));
    network.onArrival = (from, to) => this.#trace.add(`${time.nowMs}${from}${to}`);
    await this.#age();
    if (this.#profile.hasFinishedJobs) await this.#finishJobs();
    if (this.#profile.stepsClocks === 'first') await this.#stepClocks(cluster.names);
    const { load } = await this.#injectFaults(
      planned.filter((_, index) => keptFaults?.includes(index) ?? true),
    );
    this.#scarcity.end();
    this.#faults.endExcept([...unhealthy.keys()]);
    for (const [node, fault] of unhealthy) permanentFaults[fault](cluster, node);
    for (const node of healthy()) {
      if (this.#random.fraction() < this.#profile.restartShare) cluster.kill(node);
    }
    this.#supervise(healthy);
    await time.settle(Promise.all([load, time.sleep(1_000)]), phaseMsMax);
    await time.settle(this.#probeRecovery(healthy), phaseMsMax);
    const { problems } = this.#prober;
    problems.push(...(await this.#exporters.problems()));
    if (problems.length === 0 && this.#profile.stepsClocks === 'last') {
      await this.#stepClocks(this.#serving(healthy()));
    }
    if (problems.length === 0) {
      if (this.#profile.outageMs > 0) time.skip(this.#profile.outageMs, reconnectMs);
      await time.advance(reconnectMs);
      const stable = cluster.names.filter((node) => !intermittentFaults.has(unhealthy.get(node)));
      // A full replica triggers GC rounds, during which creates wait for about four round trips.
      const hasGc = [...unhealthy.values()].includes('down to its disk reserve');
      const timeoutMs = hasGc ? timeoutMsDefault + 4 * this.#profile.roundTripMs : undefined;
      await time.settle(this.#probeSteadyState(healthy(), stable, timeoutMs), phaseMsMax);
    }
    if (problems.length === 0 && this.#profile.fillsDisks) {
      const context = { cluster, clients: this.#clients, prober: this.#prober };
      const work = probeFullDisks(context, this.#serving(healthy()), keysOf(this.#profile));
      await time.settle(work, phaseMsMax);
    }
    if (problems.length === 0) problems.push(...(await idleProblems(cluster, healthy())));
    const { calls } = this.#clients.recorder;
    problems.push(...cluster.audit.problems(), ...problemsOf(calls, this.#faults.loss));
    if (problems.length > 0) {
      const { nodes, roundTripMs } = this.#profile;
      const broken = [...unhealthy].map(([node, fault]) => `${node} stays ${fault}`);
      problems.push(`(${nodes} nodes, ${roundTripMs} ms round trip, ${broken.join(', ')})`);
    }
    const counts = {
      operations: calls.length + this.#prober.runs,
      exports: this.#exporters.counts,
    };
    return { ...counts, problems, hash: this.#trace.hash, faults: planned, calls };
  }

  async #age(): Promise<void> {
    const cluster = this.#cluster;
    const { time, names } = cluster;
    await time.settle(Promise.all([...names.map((node) => cluster.boot(node)), time.sleep(1_000)]));
    const client = await time.settle(connectClient(cluster));
    const writes = keysOf(this.#profile).map((key) => this.#clients.update('replica0', key));
    await time.settle(
      Promise.all([...writes, this.#prober.probeAll('setup', client, ['old'])]),
      phaseMsMax,
    );
    await time.settle(client.close());
    const tokens = await this.#makeGcDue(
      names.flatMap((node) => cluster.engine(node).parts.storage.keys(everything, 1_000)),
    );
    const isAged = (token: number) =>
      cluster.gcThresholdOf(cluster.ring.ownerOf(token), token) > 0n;
    await time.until(() => tokens.every(isAged), phaseMsMax, 500);
  }

  /** Leaves enough adjacent tombstones for early GC, on all replicas but one. */
  async #finishJobs(): Promise<void> {
    const jobs = numberedKeys('finished/', 500);
    await storeKeys(this.#cluster, jobs, 'job');
    await storeKeys(this.#cluster, jobs, undefined, this.#random.pick(this.#cluster.names));
  }

  #stepClocks(nodes: readonly string[]): Promise<void> {
    const { seed } = this.#options;
    const boot = (node: string) => this.#faults.boot(node);
    return probeClockSteps({ cluster: this.#cluster, prober: this.#prober, seed, boot }, nodes);
  }

  /** Lets a key expire on the token of each given key, and skips ahead. @returns the tokens. */
  async #makeGcDue(keys: readonly Uint8Array[]): Promise<readonly number[]> {
    const { ring, time } = this.#cluster;
    const tokens = [...new Set(keys.map((key) => ring.partitioner.tokenOf(key)))];
    const writes = tokens.map((token) => {
      const key = keyOnToken(ring, token, 'session');
      const request = { key, level: 'ALL', timeoutMs: 5_000, isExplained: false } as const;
      return this.#cluster
        .engine('replica0')
        .parts.coordinator.write({ ...request, value: textValue('session'), ttlMs: 1 });
    });
    await time.settle(Promise.all([...writes, time.sleep(1_500)]));
    time.skip(gcDueMs, 1_500 + 4 * this.#profile.roundTripMs);
    return tokens;
  }

  /** Returns when the fault phase ends; calls of the `load` may still be in flight. */
  async #injectFaults(faults: readonly Fault[]): Promise<{ readonly load: Promise<void> }> {
    const cluster = this.#cluster;
    const { time, network } = cluster;
    const { durationMs, endsInGcRound, roundTripMs } = this.#profile;
    const tokens = await this.#makeGcDue(keysOf(this.#profile));
    // Links within a site are fast.
    const sites = new Map(cluster.names.map((node) => [node, this.#random.below(3)]));
    network.delayMs = (from, to) => {
      const oneWayMs = sites.get(from) === sites.get(to) ? 1 : roundTripMs / 2;
      return oneWayMs * (1 - this.#random.fraction() / 4) + this.#faults.slownessMs(from, to);
    };
    await time.advance(1_000);
    this.#faults.schedule(faults);
    this.#scarcity.begin(cluster);
    const load = this.#exporters.during(this.#clients.run());
    if (!endsInGcRound) return time.advance(durationMs).then(() => ({ load }));
    const isInRound = (node: string) => {
      const gcThresholds = cluster.isUp(node) ? cluster.engine(node).parts.gcThresholds : undefined;
      return tokens.some(
        (token) => gcThresholds?.closedTimestampOf(token) !== gcThresholds?.gcThresholdOf(token),
      );
    };
    const endMs = time.nowMs + durationMs + 20 * roundTripMs;
    await time.until(
      () => time.nowMs >= endMs || cluster.names.some(isInRound),
      phaseMsMax,
      2 + roundTripMs,
    );
    await time.advance(this.#random.below(4 * roundTripMs));
    return { load };
  }

  /** Restarts healthy nodes that exit, as a process supervisor does. */
  #supervise(healthy: () => readonly string[]): void {
    const { time } = this.#cluster;
    void this.#cluster.bootNewcomers();
    for (const node of healthy()) this.#faults.boot(node);
    time.at(time.nowMs + 500, () => this.#supervise(healthy));
  }

  /** Uses a client that knows every node, and so has to avoid the broken ones. */
  async #probeRecovery(healthy: () => readonly string[]): Promise<void> {
    const client = await connectClient(this.#cluster);
    const updates = keysOf(this.#profile).map((key) => {
      const update = async () => {
        const serving = this.#serving(healthy());
        if (serving.length === 0) throw new FailedRequest('no healthy node is running');
        const node = this.#random.pick(serving);
        const { kind, outcome } = await this.#clients.update(node, key);
        if (outcome !== 'ok') throw new FailedRequest(`${kind} via ${node}: ${outcome}`);
      };
      return this.#prober.expect(`recovery: contended key ${Buffer.from(key)}`, update, true);
    });
    await Promise.all([...updates, this.#prober.probeAll('recovery', client, ['old'], true)]);
    await client.close();
  }

  async #probeSteadyState(
    healthy: readonly string[],
    stable: readonly string[],
    timeoutMs: number | undefined,
  ): Promise<void> {
    const cluster = this.#cluster;
    const coordinator = this.#random.pick(this.#serving(healthy));
    const client = await connectClient(cluster, { coordinator, timeoutMs });
    await this.#prober.probeAll(`steady state via ${coordinator}`, client, ['old', 'new']);
    await this.#prober.expect(`export via ${coordinator}`, () => exportAll(cluster, coordinator));
    this.#prober.problems.push(...(await this.#clients.transactors.probe([coordinator])));
    if (this.#profile.hasFinishedJobs) {
      await this.#prober.expect('finished jobs', async () => {
        assert.deepEqual(await firstKeys(client, 'finished/'), [undefined, undefined]);
      });
    }
    await client.close();
    const reports = this.#serving(stable).map((node) =>
      statusProblems(cluster, node, !healthy.includes(node), timeoutMs),
    );
    this.#prober.problems.push(...(await Promise.all(reports)).flat());
  }

  /** The nodes that are running and not being decommissioned. */
  #serving(nodes: readonly string[]): readonly string[] {
    const cluster = this.#cluster;
    const { ring } = cluster;
    const isMember = (node: string) => ring.nodes.includes(node) && ring.change?.leaver !== node;
    return nodes.filter(
      (node) => isMember(node) && cluster.isUp(node) && !cluster.host(node).isPaused,
    );
  }
}
