/**
 * The dense mode: a few clients mix every kind of write on one key, with hardly a pause, while peer
 * messages trigger faults. The safety mode spreads its calls and faults too thinly to reach the races
 * between puts, competing proposers and retries.
 *
 * A third of the seeds stall whole links and restart nodes (`triggered-faults.ts`). The others are **lossy**:
 * they fail and delay single messages (`message-faults.ts`), and may add TTLs, weak levels, lists, watches, locks,
 * GC rounds, ring changes and a rebuild. Seeds of both kinds may add transactions on that key and a few others.
 */
import { formatHex } from '../../../src/base/bytes.ts';
import { requestLifeMsMax } from '../../../src/base/limits.ts';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import { mismatchesIn } from '../checkers/mixed-key.ts';
import { cyclesIn } from '../checkers/serializability.ts';
import { backwardsIn } from '../checkers/version-order.ts';
import { callsPerSeed, DenseClients, key, mixOf } from './dense-clients.ts';
import { denseProfileOf } from './dense-profile.ts';
import { Exporters } from './exporters.ts';
import { type Fault, Faults } from './faults.ts';
import { Listers } from './listers.ts';
import { Lockers } from './lockers.ts';
import {
  faultMsMax,
  faultOf,
  MessageFaults,
  type MessageRule,
  planRules,
} from './message-faults.ts';
import type { Profile } from './profile.ts';
import { QuietKeys } from './quiet-keys.ts';
import { gcOptionsOf, quieten, type RunOptions, type RunOutcome } from './run-seed.ts';
import { Scarcity } from './scarcity.ts';
import { TraceHash } from './trace-hash.ts';
import { Transactors, transactionKeysOf, withTransactions } from './transactors.ts';
import { planTriggers, TriggeredFaults } from './triggered-faults.ts';
import { Watchers } from './watchers.ts';

/** Stalls and restarts may affect a majority, but they are short, so most calls must succeed. */
const successShareMin = 0.5;
/** A race needs a particular combination of rules, so a lossy seed tries several with fewer calls each. */
const lossyPhases = 6;
const callsPerPhase = 60;
const quietRestMs = 250;
const transactionKeysMax = 4;

export function runDenseSeed(options: RunOptions): Promise<RunOutcome> {
  return new DenseRun(options).run();
}

/** A phase with quiet keys makes more calls, and one with transactions far more. */
function phasesOf({ hasTransactions, isLossy, quietKeys }: Profile): number {
  if (!isLossy || hasTransactions) return 1;
  return quietKeys === undefined ? lossyPhases : lossyPhases / 2;
}

class DenseRun {
  readonly #seed: number;
  readonly #profile: Profile;
  readonly #random: SeededRandom;
  readonly #scarcity: Scarcity;
  readonly #cluster: SimulatedCluster;
  readonly #faults: Faults;
  readonly #triggered: TriggeredFaults;
  readonly #messages: MessageFaults;
  /** The rules for single messages in each phase of the load, and all of them as the report lists them. */
  readonly #phases: readonly (readonly MessageRule[])[];
  readonly #rules: readonly Fault[];
  readonly #clients: DenseClients;
  readonly #transactors: Transactors;
  readonly #keys: readonly Uint8Array[];
  readonly #quiet: QuietKeys;
  readonly #exporters: Exporters;
  readonly #trace = new TraceHash();

  constructor(options: RunOptions) {
    const { seed, keptFaults } = options;
    const choices = new SeededRandom(seed * 2 + 41);
    const profile = withTransactions(options, denseProfileOf(options, choices), transactionKeysMax);
    const triggers = planTriggers(choices, profile, callsPerSeed);
    const random = new SeededRandom(choices.below(1e9));
    this.#scarcity = new Scarcity(options);
    const cluster = new SimulatedCluster({
      seed,
      nodes: profile.nodes,
      replicationFactor: profile.replicationFactor,
      mode: profile.mode,
      isDurable: true,
      isAudited: true,
      hasTransactions: profile.enablesAfterMs === undefined,
      ...gcOptionsOf(profile),
      capacity: this.#scarcity.limits,
      flushMs: () => profile.flushMsMax * (0.3 + 0.7 * random.fraction()),
    });
    this.#clients = new DenseClients(cluster, random, profile, mixOf(choices, profile));
    this.#transactors = new Transactors(cluster, random, profile, this.#clients.recorder);
    this.#keys = [key, ...transactionKeysOf(profile)];
    this.#quiet = new QuietKeys(cluster, seed, profile);
    this.#exporters = new Exporters(cluster, options, { bulkKeys: 0 });
    const phases = Array.from({ length: phasesOf(profile) }, () =>
      profile.isLossy ? planRules(choices, profile) : [],
    );
    let index = triggers.length;
    this.#phases = phases.map((rules) => rules.filter(() => keptFaults?.includes(index++) ?? true));
    this.#faults = new Faults(cluster, this.#keys);
    this.#triggered = new TriggeredFaults(cluster, this.#faults, triggers, keptFaults);
    this.#messages = new MessageFaults(cluster, this.#faults, random);
    if (profile.gcAgeMs !== undefined) this.#messages.doubtMs = choices.pick([0, 6_000]);
    this.#rules = phases.flatMap((rules, phase) => rules.map((rule) => faultOf(rule, phase)));
    [this.#seed, this.#profile, this.#random, this.#cluster] = [seed, profile, random, cluster];
  }

  async run(): Promise<RunOutcome> {
    const [cluster, clients, profile] = [this.#cluster, this.#clients, this.#profile];
    const { time } = cluster;
    const { calls } = clients.recorder;
    await this.#start();
    const listers = new Listers(cluster, this.#seed, profile, calls);
    const quiet = this.#quiet;
    const watchers = new Watchers(cluster, this.#seed, profile, calls, quiet.recorder.calls);
    const lockers = new Lockers(cluster, this.#seed, { clients: profile.lockers, ttlMs: 2_000 });
    await this.#runLoad(this.#phases, watchers);
    lockers.stop();
    await this.#loadDuringRebuild(watchers);
    const problems = await this.#recover();
    problems.push(...(await this.#exporters.problems()), ...(await lockers.problems()));
    if (problems.length === 0)
      problems.push(...(await time.settle(this.#transactors.probe(cluster.ring.nodes))));
    await time.settle(clients.readAll(this.#keys));
    if (quiet.keys.length > 0) await time.settle(quiet.readAll(), 600_000);
    if (profile.watchers > 0) await time.advance(2_000);
    problems.push(
      ...listers.problems,
      ...(await watchers.problems([...this.#keys, ...quiet.keys])),
    );
    const { loss } = this.#faults;
    if (problems.length === 0)
      problems.push(...clients.recorder.losses(loss), ...quiet.recorder.losses(loss));
    problems.unshift(
      ...cluster.audit.problems(),
      ...this.#historyProblems(calls),
      ...this.#transactors.late.map((call) => `no answer within 100 ms of its deadline: ${call}`),
      ...quiet.problems(loss),
    );
    for (const call of calls) this.#trace.add(`${call.endMs}${call.outcome}${call.version}`);
    const faults = [...this.#triggered.fired, ...this.#rules];
    const counts = { operations: calls.length, exports: this.#exporters.counts };
    return { ...counts, problems, hash: this.#trace.hash, faults, calls };
  }

  async #start(): Promise<void> {
    const [cluster, random, profile] = [this.#cluster, this.#random, this.#profile];
    const { network, time } = cluster;
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    if (profile.hasBareQuorum) cluster.kill(random.pick(cluster.replicasOf(key)));
    this.#triggered.start();
    network.delayMs = (from, to) =>
      this.#triggered.stallMs(from, to) + profile.delayMsMax * (0.3 + 0.7 * random.fraction());
    network.onArrival = (from, to) => this.#trace.add(`${time.nowMs}${from}${to}`);
  }

  async #runLoad(phases: readonly (readonly MessageRule[])[], watchers: Watchers): Promise<void> {
    const { time } = this.#cluster;
    const onCall = () => {
      this.#triggered.noteCall();
      this.#messages.noteCall(key);
    };
    const { isLossy } = this.#profile;
    const load = () =>
      this.#exporters.during(
        this.#transactors.during(this.#clients.run(isLossy ? callsPerPhase : callsPerSeed, onCall)),
      );
    for (const rules of phases) {
      this.#messages.apply(rules);
      await time.settle(
        this.#quiet.during(this.#scarcity.during(this.#cluster, load), quietRestMs),
        600_000,
      );
      this.#messages.apply([]);
      await watchers.catchUp();
    }
    await time.advance(isLossy ? 2 * faultMsMax : this.#triggered.stop());
  }

  /** A rebuild copies nothing until all earlier requests have ended, which takes longer than most loads. */
  async #loadDuringRebuild(watchers: Watchers): Promise<void> {
    const { time } = this.#cluster;
    const untilCopyMs =
      (this.#messages.rebuildStartMs ?? -Infinity) + requestLifeMsMax - time.nowMs;
    if (untilCopyMs <= 0) return;
    await time.advance(untilCopyMs);
    await this.#runLoad(this.#phases.slice(-1), watchers);
  }

  /** Ends the faults. Every kind of call must then succeed. @returns any violations. */
  async #recover(): Promise<string[]> {
    const cluster = this.#cluster;
    const probe = () => cluster.time.settle(this.#clients.probe());
    const settle = () =>
      quieten(cluster, this.#faults, [...this.#keys, ...this.#quiet.keys], this.#profile);
    // A node that is joining or rebuilding may refuse calls, so a lossy seed waits for it.
    if (this.#profile.isLossy) return [...(await settle()), ...(await probe())];
    this.#faults.end();
    await cluster.time.until(() => cluster.names.every((node) => cluster.isUp(node)), 30_000, 100);
    return [...(await probe()), ...(await settle())];
  }

  #historyProblems(history: readonly Call[]): string[] {
    const { loss } = this.#faults;
    const name = formatHex(key);
    const calls = history.filter((call) => call.key === name);
    const others = history.filter((call) => call.key !== name);
    const { expiring, gcAgeMs, isLossy } = this.#profile;
    // The register checkers need values that identify their writes, which sums do not.
    const hasIncrements = calls.some(({ kind }) => kind === 'add');
    const problems = [
      ...(hasIncrements
        ? [...backwardsIn(calls), ...problemsOf(others, loss), ...cyclesIn(history)]
        : problemsOf(history, loss)),
      ...(expiring > 0 || gcAgeMs !== undefined
        ? []
        : mismatchesIn(calls, this.#cluster.audit.stored.of(key))),
    ];
    // A transaction may time out while other writes keep replacing the key.
    const single = calls.filter(({ transaction }) => transaction === undefined);
    const succeeded = single.filter(({ outcome }) => outcome === 'ok').length;
    const mayFail = isLossy || this.#scarcity.isEnabled;
    if (mayFail || succeeded >= successShareMin * single.length) return problems;
    return [...problems, `only ${succeeded} of ${single.length} calls succeeded`];
  }
}
