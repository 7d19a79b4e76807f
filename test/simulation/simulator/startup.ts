/**
 * The `startup` mode: machines start late, fail, and boot without their data volume, while clients
 * use the cluster. A node with an empty directory must never stand in for one that had data. When
 * all volumes are back the cluster must recover, and after a wipe of all disks its fencing tokens
 * must still grow. A clone of a running machine must be refused, and a cluster must keep its
 * ZooKeeper root while all its nodes run without their volumes.
 */

import { reached } from '../../../src/base/rare-paths.ts';
import { dataPath } from '../../support/disk/simulated-disk.ts';
import { cloneOf } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { problemsOf } from '../checkers/check-history.ts';
import { Clients, keysOf } from './clients.ts';
import { type Fault, Faults, planFaults } from './faults.ts';
import { OperatedCluster } from './operated-cluster.ts';
import { type Profile, profileOf } from './profile.ts';
import { fencingToken } from './restores.ts';
import { clusterOptionsOf, quieten, type RunOptions, type RunOutcome } from './run-seed.ts';
import { Scarcity } from './scarcity.ts';
import { TraceHash } from './trace-hash.ts';
import { membershipProblems } from './zookeeper-faults.ts';

type MachineState = 'up' | 'down' | 'empty';

/** The states from which machines draw in an ordinary round, and after a power cut. */
const ordinary: readonly MachineState[] = ['up', 'up', 'up', 'down', 'empty'];
const powerCut: readonly MachineState[] = ['down', 'empty', 'empty'];
const joinMsMax = 60_000;

export async function runStartupSeed(options: RunOptions): Promise<RunOutcome> {
  const run = new StartupRun(options);
  await run.run().catch((error: unknown) => run.problems.add(String(error)));
  return run.outcome();
}

function startupProfileOf(seed: number, wanted: Partial<Profile> = {}): Profile {
  const random = new SeededRandom(seed * 2 + 81);
  return {
    ...profileOf(seed, { bulkKeys: 0 }),
    nodes: random.pick([3, 3, 3, 3, 4, 5]),
    replicationFactor: 3,
    hasZookeeper: random.fraction() < 0.8,
    isMixed: false,
    clients: 2,
    restMsMax: 600,
    clockDriftMax: 0,
    faults: random.pick([0, 0, 1, 2]),
    faultKinds: ['cut', 'isolate', 'reset', 'pause'],
    ...wanted,
  };
}

class StartupRun {
  readonly problems = new Set<string>();
  readonly #options: RunOptions;
  readonly #profile: Profile;
  /** For the schedule alone, so that a seed keeps it when the server changes. */
  readonly #choices: SeededRandom;
  readonly #scarcity: Scarcity;
  readonly #cluster: OperatedCluster;
  readonly #faults: Faults;
  readonly #clients: Clients;
  readonly #trace = new TraceHash();
  readonly #planned: Fault[] = [];
  readonly #log: string[] = [];
  /** The node that was missing when the cluster was founded, until it joins. */
  #late: string | undefined;

  constructor(options: RunOptions) {
    const { seed } = options;
    const random = new SeededRandom(seed);
    const profile = startupProfileOf(seed, options.profile);
    this.#options = options;
    this.#profile = profile;
    this.#choices = new SeededRandom(seed * 2 + 82);
    this.#scarcity = new Scarcity(options);
    const capacity = this.#scarcity.limits;
    this.#cluster = new OperatedCluster({ ...clusterOptionsOf(seed, profile, random), capacity });
    this.#faults = new Faults(this.#cluster, []);
    this.#clients = new Clients(this.#cluster, random, profile);
    const { network, time } = this.#cluster;
    network.delayMs = () => random.below(profile.delayMsMax + 1);
    network.onArrival = (from, to) => this.#trace.add(`${time.nowMs}${from}${to}`);
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    const choices = this.#choices;
    const { names, time, zookeeper } = cluster;
    const extras = new SeededRandom(this.#options.seed * 2 + 83);
    // Only ZooKeeper lets a cluster start without one of its nodes.
    this.#late = zookeeper && choices.fraction() < 0.5 ? choices.pick(names) : undefined;
    await this.#found(names.filter((node) => node !== this.#late));
    await this.#round([]);
    for (let rounds = 2 + choices.below(3); rounds > 0 && this.problems.size === 0; rounds--) {
      await this.#round(choices.pick([ordinary, ordinary, powerCut]));
    }
    for (const node of names) this.#set(node, 'up');
    this.#report(await quieten(cluster, this.#faults, keysOf(this.#profile), this.#profile));
    await this.#untilJoined(names);
    if (this.problems.size === 0 && extras.fraction() < 0.4) await this.#startClone(extras);
    if (zookeeper?.hasCluster && extras.fraction() < 0.3) await this.#runWithoutVolumes();
    await time.settle(this.#clients.readAll('QUORUM'), 600_000);
    this.#report([...problemsOf(this.#clients.recorder.calls), ...cluster.audit.problems()]);
    if (this.problems.size === 0 && choices.fraction() < 0.4) await this.#wipeCluster();
  }

  outcome(): RunOutcome {
    const { calls } = this.#clients.recorder;
    const problems = [...this.problems, ...this.#cluster.refusals.slice(0, 1)];
    if (problems.length > 0) problems.push(`the machines:\n    ${this.#log.join('\n    ')}`);
    const { hash } = this.#trace;
    return { problems, calls, operations: calls.length, hash, faults: this.#planned };
  }

  /** Starts nodes that have no data, at about the same time. */
  async #found(nodes: readonly string[]): Promise<void> {
    for (const node of nodes) this.#setSoon(node, 'up');
    await this.#untilJoined(nodes);
  }

  /** Draws each machine's state under load and faults, and inspects the running nodes. */
  async #round(states: readonly MachineState[]): Promise<void> {
    const cluster = this.#cluster;
    const { names, time } = cluster;
    const planned = planFaults(this.#choices.below(1e9), names, this.#profile);
    const first = this.#planned.length;
    const { keptFaults } = this.#options;
    this.#faults.schedule(
      planned.filter((_, index) => keptFaults?.includes(first + index) ?? true),
    );
    this.#planned.push(...planned.map((fault) => ({ ...fault, atMs: time.nowMs + fault.atMs })));
    if (states.length > 0)
      for (const node of names) this.#setSoon(node, this.#choices.pick(states));
    // Some decisions wait until the startup window has ended.
    const durationMs = this.#choices.pick([2_000, 2_000, 7_000, 13_000]);
    const load = this.#scarcity.during(cluster, () => this.#clients.run());
    await time.settle(Promise.all([load, time.sleep(durationMs)]));
    const { joined } = cluster;
    const empty = names.filter((node) => !cluster.disk(node).isMounted);
    const standIns = empty.filter((node) => cluster.disk(node).clusterId !== '');
    this.#report(standIns.map((node) => `${node} has joined with an empty directory`));
    if (empty.length > 0 && joined.length > 0) reached('startup: empty node meets a member');
    if (empty.filter((node) => cluster.isUp(node)).length > 1 && joined.length === 0)
      reached('startup: empty nodes run without a member');
    if (this.#late === undefined || !joined.includes(this.#late)) return;
    this.#late = undefined;
    if (joined.length < names.length) reached('startup: late node misses a peer');
  }

  /** Starts a copy of a running machine under load. Some replicas files already list the copy. */
  async #startClone(random: SeededRandom): Promise<void> {
    const cluster = this.#cluster;
    const { machines, names, time } = cluster;
    const node = random.pick(names);
    const clone = cloneOf(node);
    const misled = [clone, ...names.filter((name) => name !== node && random.fraction() < 0.5)];
    this.#log.push(`at ${Math.round(time.nowMs)} ms ${misled.join(', ')} list ${clone}`);
    const load = this.#clients.run();
    for (const machine of misled) machines.misled.set(machine, node);
    cluster.disk(clone).omitFlag();
    cluster.disk(clone).putBack(cluster.disk(node).copyFolder(dataPath));
    await time.advance(random.below(2_000));
    let outcome = '';
    void cluster
      .boot(clone)
      .then(() => 'it serves', String)
      .then((text) => {
        outcome = text;
      });
    const isDisplaced = () => names.some((name) => !cluster.engine(name).parts.links.isLive(node));
    await time.until(() => outcome !== '' || isDisplaced(), joinMsMax, 10);
    if (isDisplaced()) this.problems.add(`a peer has lost ${node} because of its clone`);
    if (/stop one of the two/.test(outcome)) reached('startup: clone is refused');
    else this.problems.add(`${clone} was not refused as a duplicate: ${outcome}`);
    cluster.kill(clone);
    machines.misled.clear();
    await time.settle(load);
  }

  /** Starts all nodes in empty directories, and then puts the volumes back. */
  async #runWithoutVolumes(): Promise<void> {
    const cluster = this.#cluster;
    const { names, time } = cluster;
    const ids = [...cluster.clusterIds].join();
    this.#log.push(`at ${Math.round(time.nowMs)} ms all volumes are unmounted`);
    for (const node of names) {
      cluster.kill(node);
      cluster.disk(node).unmount();
    }
    for (const node of names) this.#setSoon(node, 'empty');
    await time.advance(20_000);
    if (cluster.joined.length > 0) this.problems.add('empty nodes have taken the root');
    for (const node of names) cluster.kill(node);
    await this.#found(names);
    this.#report(await membershipProblems(cluster));
    if ([...cluster.clusterIds].join() !== ids) this.problems.add('the cluster did not return');
  }

  async #wipeCluster(): Promise<void> {
    const cluster = this.#cluster;
    const { names, time } = cluster;
    const lock = () => time.settle(fencingToken(cluster, this.#choices.pick(names), 'lock'));
    const before = await lock();
    this.#log.push(`at ${Math.round(time.nowMs)} ms all disks are wiped`);
    for (const node of names) {
      cluster.kill(node);
      cluster.disk(node).wipe();
      cluster.disk(node).omitFlag();
    }
    if (cluster.zookeeper?.hasCluster) cluster.zookeeper.deleteAll(cluster.zookeeperRoot);
    await this.#found(names);
    const after = await lock();
    if (before === undefined || after === undefined) return;
    if (after <= before) this.problems.add(`fencing token ${after} follows ${before}`);
  }

  #setSoon(node: string, state: MachineState): void {
    const { time } = this.#cluster;
    time.at(time.nowMs + this.#choices.below(1_000), () => this.#set(node, state));
  }

  #set(node: string, wanted: MachineState): void {
    const cluster = this.#cluster;
    const disk = cluster.disk(node);
    const state = wanted === 'empty' && disk.isMounted && !this.#mayUnmount(node) ? 'down' : wanted;
    this.#log.push(`at ${Math.round(cluster.time.nowMs)} ms ${node} is ${state}`);
    if (state === 'down' || disk.isMounted !== (state === 'up')) cluster.kill(node);
    if (state === 'empty') disk.unmount();
    else disk.mount();
    if (state === 'down' || !cluster.host(node).isDead) return;
    const booted = cluster.boot(node);
    const host = cluster.host(node);
    booted.catch(() => host.isDead || cluster.kill(node));
  }

  /** Without any volume, or with an empty ZooKeeper too, the nodes cannot tell that a cluster exists. */
  #mayUnmount(node: string): boolean {
    const cluster = this.#cluster;
    const hasData = (name: string) =>
      cluster.disk(name).isMounted && cluster.disk(name).clusterId !== '';
    const isRecorded = cluster.zookeeper?.hasCluster ?? true;
    return isRecorded && hasData(node) && cluster.names.filter(hasData).length > 1;
  }

  async #untilJoined(nodes: readonly string[]): Promise<void> {
    const cluster = this.#cluster;
    const missing = () => nodes.filter((node) => !cluster.joined.includes(node));
    await cluster.time
      .until(() => missing().length === 0, joinMsMax, 100)
      .catch(() => {
        throw new Error(`${missing().join(', ')} did not join the cluster`);
      });
    if (cluster.clusterIds.size > 1) throw new Error('a second cluster was founded');
  }

  #report(problems: readonly string[]): void {
    for (const problem of problems) this.problems.add(problem);
  }
}
