/**
 * The `restarts` mode: no intact node may be refused, because a refusal is permanent. Every seed combines all
 * that could make a directory look older than its peers remember: crashes, torn journal frames, full disks,
 * compaction, a rebuild and a restore, in random order, under load and network faults.
 */
import assert from 'node:assert/strict';
import type { UnsyncedFate } from '../../support/disk/simulated-file.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import { rethrowUnlessFailedRequest, takeSnapshots } from './backups.ts';
import { Clients } from './clients.ts';
import { type Fault, Faults, planFaults } from './faults.ts';
import { OperatedCluster } from './operated-cluster.ts';
import { type Profile, profileOf } from './profile.ts';
import { clusterOptionsOf, latencyMs, type RunOptions, type RunOutcome } from './run-seed.ts';
import { TraceHash } from './trace-hash.ts';
import { withTransactions } from './transactors.ts';

const steps = ['crash', 'tear', 'fill', 'compact', 'rebuild', 'restore'] as const;
const recoveryMsMax = 120_000;
/** Long enough for a heartbeat to report a node's last write. */
const heartbeatMs = 600;

export async function runRestartsSeed(options: RunOptions): Promise<RunOutcome> {
  const run = new RestartsRun(options);
  await run.run().catch((error: unknown) => run.problems.push(String(error)));
  return run.outcome();
}

function restartsProfileOf(seed: number, random: SeededRandom): Profile {
  return {
    ...profileOf(seed, { nodes: 3, bulkKeys: 0 }),
    replicationFactor: 3,
    // A restore under ZooKeeper is left to the `procedures` mode.
    hasZookeeper: false,
    isMixed: false,
    counters: 0,
    clients: 3,
    restMsMax: 300,
    durationMs: 1_200,
    faults: random.pick([0, 1, 3]),
    faultMsMax: 1_000,
    faultKinds: ['kill', 'stop', 'pause', 'cut', 'reset', 'slow', 'io-error', 'stall', 'low-space'],
  };
}

class RestartsRun {
  readonly problems: string[] = [];
  readonly #options: RunOptions;
  readonly #profile: Profile;
  readonly #random: SeededRandom;
  readonly #choices: SeededRandom;
  readonly #cluster: OperatedCluster;
  readonly #faults: Faults;
  readonly #trace = new TraceHash();
  readonly #planned: Fault[] = [];
  readonly #log: string[] = [];
  /** A restore begins a new history, on other keys. */
  readonly #histories: Call[][] = [];
  #clients: Clients;

  constructor(options: RunOptions) {
    const { seed } = options;
    const random = new SeededRandom(seed);
    this.#options = options;
    this.#random = random;
    this.#choices = new SeededRandom(seed * 2 + 61_001);
    const drawn = { ...restartsProfileOf(seed, this.#choices), ...options.profile };
    // The founder of a cluster enables transactions.
    const profile = { ...withTransactions(options, drawn, 8), enablesAfterMs: undefined };
    this.#profile = profile;
    this.#cluster = new OperatedCluster(clusterOptionsOf(seed, profile, random));
    this.#faults = new Faults(this.#cluster, []);
    this.#clients = this.#newClients(profile.keys);
    const { network, time } = this.#cluster;
    network.delayMs = (from, to) =>
      latencyMs(random, profile.delayMsMax, profile.slowFrames, 900) +
      this.#faults.slownessMs(from, to);
    network.onArrival = (from, to) => this.#trace.add(`${time.nowMs}${from}${to}`);
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    const { names, time } = cluster;
    const choices = this.#choices;
    for (const node of names)
      cluster.disk(node).fileSystem.isWriteThroughDurable = choices.fraction() < 0.5;
    await this.#untilWhole();
    for (const left = [...steps]; left.length > 0;) {
      const [step = assert.fail()] = left.splice(choices.below(left.length), 1);
      const node = choices.pick(names);
      this.#log.push(`at ${Math.round(time.nowMs)} ms ${step} ${node}`);
      if (step === 'restore') await this.#restore(choices.fraction() < 0.3 ? node : undefined);
      else await this.#underLoad(() => this.#hit(step, node));
      await this.#untilWhole();
    }
    // The peers judge a rebuilt or restored directory at its next start.
    for (const node of names) {
      await time.advance(heartbeatMs);
      await this.#hit('crash', node);
      await this.#untilWhole();
    }
  }

  outcome(): RunOutcome {
    const calls = this.#histories.flat();
    const problems = [
      ...this.#cluster.refusals.slice(0, 1),
      ...this.problems,
      ...this.#histories.flatMap((history) => problemsOf(history, { isDiskLost: true })),
    ];
    if (problems.length > 0) problems.push(`the steps:\n    ${this.#log.join('\n    ')}`);
    const { hash } = this.#trace;
    return { problems, calls, operations: calls.length, hash, faults: this.#planned };
  }

  async #underLoad(step: () => Promise<void>): Promise<void> {
    const { names, time } = this.#cluster;
    const planned = planFaults(this.#choices.below(1e9), names, this.#profile);
    const first = this.#planned.length;
    const { keptFaults } = this.#options;
    this.#faults.schedule(
      planned.filter((_, index) => keptFaults?.includes(first + index) ?? true),
    );
    this.#planned.push(...planned.map((fault) => ({ ...fault, atMs: time.nowMs + fault.atMs })));
    const { durationMs, faultMsMax } = this.#profile;
    const load = Promise.all([this.#clients.run(), time.sleep(durationMs + faultMsMax)]);
    await time.advance(this.#choices.below(heartbeatMs));
    await step();
    await time.settle(load);
  }

  async #hit(step: Exclude<(typeof steps)[number], 'restore'>, node: string): Promise<void> {
    const cluster = this.#cluster;
    const { time } = cluster;
    const disk = cluster.disk(node);
    const { fileSystem } = disk;
    const restart = (fate: UnsyncedFate, whileStopped?: () => void) => {
      cluster.kill(node, fate);
      whileStopped?.();
      this.#faults.boot(node);
    };
    const anyFate = this.#choices.pick(['lost', 'kept', 'cached'] as const);
    if (step === 'crash') return restart(anyFate);
    if (step === 'compact') return restart(anyFate, () => disk.compact());
    if (step === 'rebuild')
      return restart(anyFate, () => (anyFate === 'lost' ? disk.wipe() : disk.rebuild()));
    if (step === 'fill')
      fileSystem.spaceLevel = this.#choices.pick(['nearly-full', 'reserve-only', 'exhausted']);
    else fileSystem.stall();
    await time.advance(2 * heartbeatMs);
    // The next process recovers a frame that is only cached, reports it, and then loses power.
    const isRecovered = step === 'tear' && anyFate === 'cached';
    restart(isRecovered ? 'cached' : 'torn');
    fileSystem.resume();
    await time.advance(heartbeatMs);
    fileSystem.spaceLevel = 'ample';
    if (isRecovered) restart('lost');
  }

  /** Restores all nodes in place. @param missing a node whose snapshot is lost. */
  async #restore(missing: string | undefined): Promise<void> {
    const cluster = this.#cluster;
    const { names, time } = cluster;
    const take = () => time.settle(takeSnapshots(cluster).catch(rethrowUnlessFailedRequest));
    let snapshots = await take();
    // An I/O error may still strike, and a node takes a moment to notice that its disk has space again.
    for (let tries = 0; !snapshots && tries < 5; tries++) {
      await time.advance(2_000);
      await this.#untilWhole();
      snapshots = await take();
    }
    assert.ok(snapshots, 'no snapshot succeeded');
    await time.settle(this.#clients.run());
    for (const node of names) cluster.kill(node);
    for (const node of names)
      cluster.restore(node, node === missing ? undefined : snapshots.get(node));
    this.#clients = this.#newClients(this.#profile.keys.map((key) => key ^ 32));
  }

  #newClients(keys: readonly number[]): Clients {
    const clients = new Clients(this.#cluster, this.#random, { ...this.#profile, keys });
    this.#histories.push(clients.recorder.calls);
    return clients;
  }

  /** Restarts stopped nodes, as a supervisor does, until all serve and have met each other. */
  async #untilWhole(): Promise<void> {
    const cluster = this.#cluster;
    const { names, refusals, time } = cluster;
    const isServing = (node: string) =>
      cluster.isReady(node) &&
      names.every((peer) => cluster.engine(node).parts.links.replicaStatusOf(peer).servesReads);
    const isWhole = () => {
      for (const node of names) this.#faults.boot(node);
      return refusals.length > 0 || names.every(isServing);
    };
    await time.until(isWhole, recoveryMsMax, 100);
    assert.equal(refusals.length, 0, 'an intact node was refused');
  }
}
