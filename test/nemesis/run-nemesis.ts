import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateClient } from '../../src/client/index.ts';
import { problemsOf } from '../simulation/checkers/check-history.ts';
import type { Call } from '../simulation/checkers/history.ts';
import { SeededRandom } from '../support/simulated-time.ts';
import { BackupOperator } from './backup-operator.ts';
import { Bank, listBooks } from './bank.ts';
import type { Caller } from './caller.ts';
import { callerCountsOf } from './caller-counts.ts';
import { Coordinators } from './coordinators.ts';
import { miscountedIncrementsIn } from './counters.ts';
import { CreationRaces } from './creation-races.ts';
import { drawFault, type Fault, kindsInRounds, type Range, restFor } from './faults.ts';
import { Load } from './load.ts';
import { NemesisCluster, type NemesisClusterOptions } from './nemesis-cluster.ts';
import { OutcomeLoad } from './outcome-load.ts';
import { PlainCaller } from './plain-caller.ts';
import { Procedures, type ProceduresOptions } from './procedures.ts';
import { type Cause, type Phase, type Report, rowsOf } from './report.ts';
import { RingOperator, type RingStep } from './ring-operator.ts';
import { SteadyWorkload } from './steady-workload.ts';
import { TypedCaller } from './typed-caller.ts';
import { checkUnreadKeys, writeUnreadKeys } from './unread-keys.ts';

/**
 * Runs real nodes under steady load, injects one fault at a time while operator procedures run, and
 * checks the client history.
 *
 * The seed determines the faults and requests, but not process scheduling.
 */
export interface NemesisOptions extends NemesisClusterOptions {
  readonly seed: number;
  /** How long new faults are injected. The last fault and the final checks take extra time. */
  readonly durationMs: number;
  /** How many faults to inject, even if that takes longer; none by default. */
  readonly faultsMin?: number;
  /** Whether to stop injecting faults once a client has reported a wrong outcome. */
  readonly stopsAtWrongOutcome?: boolean;
  /** Calls per second of the steady load. */
  readonly rate: number;
  /** `typed` uses the published client; `plain` uses unary calls with at most two attempts. */
  readonly client: 'typed' | 'plain';
  /** How long the rate rises before the first fault. */
  readonly warmUpMs: number;
  /** The duration of each fault. */
  readonly faultMs: Range;
  /** The pause between faults. */
  readonly quietMs: Range;
  /** Whether to do a rolling restart before the faults. */
  readonly rolling: boolean;
  /** Ring changes to make after the rolling restart. */
  readonly ringSteps?: readonly RingStep[];
  /** Procedures that overlap with the faults; none by default. */
  readonly procedures?: ProceduresOptions;
  /** Receives progress messages. */
  readonly log: (line: string) => void;
}

/** The timeout of each call. */
const timeoutMs = 2_000;
/** Each client discovers the nodes independently. */
const typedClients = 4;
/** Hints are replayed when their target returns; dirty tokens may need several repair rounds. */
const settledMsMax = 60_000;
const callsPerRace = 100;
const callsPerTransfer = 50;
/** More transfers would leave no time in which a transaction can read all accounts. */
const transferRateMax = 10;
/** A transfer may have to wait for the recovery of another, and keeps half of its time for its receipt. */
const transferTimeoutMs = 8_000;
/** The rate of the outcome load, relative to the steady load. */
const outcomeShare = 1 / 8;
const outcomeRateMin = 12;
const outcomeCallsInFlightMax = 16;
const noProcedures: ProceduresOptions = { kinds: [], restMs: [0, 0], roundsMin: 0 };

/** Starts a cluster, runs it, checks it and stops it. */
export async function runNemesis(options: NemesisOptions): Promise<Report> {
  const cluster = await NemesisCluster.start(options);
  try {
    const { nodes, names } = cluster;
    await using bankClient = await QuorateClient.connect(
      `quorate://${names.map((name) => nodes.address(name))}`,
      { ...nodes.credentials, timeoutMs: transferTimeoutMs, connectTimeoutMs: 30_000 },
    );
    const caller = await callerOf(cluster, options);
    return await new NemesisRun(cluster, caller, bankClient, options).run();
  } finally {
    await cluster.stop();
  }
}

/** Connects the kind of client that the options name. */
export async function callerOf(
  cluster: NemesisCluster,
  options: Pick<NemesisOptions, 'client' | 'seed'>,
): Promise<Caller> {
  const { nodes, names } = cluster;
  const { credentials } = nodes;
  if (options.client === 'typed') {
    const addresses = names.map((name) => nodes.address(name));
    return TypedCaller.connect(addresses, { ...credentials, timeoutMs }, typedClients);
  }
  const clients = new Map(
    names.map((name) => [name, nodes.client(name, { ...credentials, timeoutMs })] as const),
  );
  const coordinators = new Coordinators(new SeededRandom(options.seed + 2), clients);
  return new PlainCaller(coordinators, timeoutMs);
}

class NemesisRun {
  readonly #cluster: NemesisCluster;
  readonly #options: NemesisOptions;
  readonly #random: SeededRandom;
  readonly #caller: Caller;
  readonly #load: Load;
  readonly #outcomes: OutcomeLoad;
  readonly #races: CreationRaces;
  readonly #bankClient: QuorateClient;
  readonly #bank: Bank;
  readonly #ring: RingOperator;
  readonly #backups: BackupOperator;
  readonly #procedures: Procedures;
  readonly #phases: Phase[] = [];
  /** How often each kind of fault took effect. */
  readonly #faults: Record<string, number>;
  readonly #startMs = performance.now();

  constructor(
    cluster: NemesisCluster,
    caller: Caller,
    bankClient: QuorateClient,
    options: NemesisOptions,
  ) {
    this.#cluster = cluster;
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.#caller = caller;
    const { rate, warmUpMs } = options;
    this.#faults = Object.fromEntries(options.faults.map((kind) => [kind, 0]));
    const workload = new SteadyWorkload(new SeededRandom(options.seed + 1));
    this.#load = new Load(workload, [caller], { rate, warmUpMs });
    this.#outcomes = new OutcomeLoad(cluster, new SeededRandom(options.seed + 5), {
      rate: Math.max(rate * outcomeShare, outcomeRateMin),
      warmUpMs,
      timeoutMs,
      inFlightMax: outcomeCallsInFlightMax,
    });
    this.#races = new CreationRaces(cluster, new SeededRandom(options.seed + 3), {
      rate: rate / callsPerRace,
      timeoutMs,
    });
    this.#bankClient = bankClient;
    this.#bank = new Bank(bankClient, new SeededRandom(options.seed + 6));
    // Procedures draw from their own sequence, so that they do not change the order of the faults.
    const random = new SeededRandom(options.seed + 4);
    const phase = this.#phase.bind(this);
    this.#ring = new RingOperator(cluster, random, phase);
    this.#backups = new BackupOperator(
      cluster,
      phase,
      [this.#load.calls, this.#races.calls],
      this.#bank,
    );
    const log = this.#log.bind(this);
    this.#procedures = new Procedures(
      { cluster, random, phase, log, ring: this.#ring, backups: this.#backups },
      options.procedures ?? noProcedures,
    );
  }

  async run(): Promise<Report> {
    try {
      if (this.#hasUnreadKeys) await writeUnreadKeys(this.#cluster);
      await this.#bank.openAccounts();
      await this.#outcomes.start();
      this.#load.start();
      await this.#phase('warm-up', 'start', () => sleep(this.#options.warmUpMs));
      this.#races.start();
      this.#bank.start(Math.min(this.#options.rate / callsPerTransfer, transferRateMax));
      if (this.#options.rolling) await this.#restartInTurn();
      await this.#changeRing();
      this.#cluster.outages.areExpected = true;
      this.#procedures.start();
      await this.#befall();
      await this.#procedures.finish();
      await this.#stopLoads();
      return await this.#conclude();
    } finally {
      // A procedure that is still running could start a node after the cluster has stopped.
      await this.#procedures.cancel();
      await this.#stopLoads();
      await Promise.all([this.#caller.stop(), this.#outcomes.close()]);
    }
  }

  get #hasUnreadKeys(): boolean {
    const { isDurable, ringSteps = [] } = this.#options;
    return isDurable && ringSteps.length > 0;
  }

  async #stopLoads(): Promise<void> {
    const loads = [this.#load, this.#outcomes, this.#races, this.#bank];
    await Promise.all(loads.map((load) => load.stop()));
  }

  async #restartInTurn(): Promise<void> {
    const { nodes, names } = this.#cluster;
    await this.#phase('rolling restart', 'operator', async () => {
      for (const name of names) {
        await nodes.stopNode(name);
        await nodes.restart(name);
        await this.#cluster.untilWhole();
      }
    });
    await restFor(this.#random, this.#options.quietMs);
  }

  async #changeRing(): Promise<void> {
    const { quietMs, ringSteps = [] } = this.#options;
    for (const step of ringSteps) {
      await this.#ring.take(step);
      // Check each step, because a replacement starts a full repair that hides earlier omissions.
      if (this.#hasUnreadKeys) await checkUnreadKeys(this.#cluster, step);
      await restFor(this.#random, quietMs);
    }
  }

  async #befall(): Promise<void> {
    const endMs = performance.now() + this.#options.durationMs;
    const kinds = kindsInRounds(this.#options.faults, this.#random);
    const { faultsMin = 0, stopsAtWrongOutcome } = this.#options;
    for (let count = 0; performance.now() < endMs || count < faultsMin; count++) {
      await this.#cluster.outages.exclusively((setVictim) => {
        const fault = drawFault(kinds.next().value, this.#cluster, this.#outcomes, this.#random);
        setVictim(fault.victim);
        return this.#phase(fault.kind, 'fault', () => this.#suffer(fault), fault.words);
      });
      await restFor(this.#random, this.#options.quietMs);
      if (stopsAtWrongOutcome && hasWrongOutcome(this.#outcomes.history)) return;
    }
  }

  async #suffer(fault: Fault): Promise<void> {
    await this.#bank.startBurst();
    await fault.begin();
    if (fault.hasMissed) this.#log(`the ${fault.kind} did not take effect`);
    else this.#faults[fault.kind] = (this.#faults[fault.kind] ?? 0) + 1;
    await restFor(this.#random, this.#options.faultMs);
    await fault.end();
    await this.#cluster.untilWhole();
  }

  async #phase<Result>(
    kind: string,
    cause: Cause,
    run: () => Promise<Result>,
    subject = '',
  ): Promise<Result> {
    const startMs = performance.now();
    this.#log(subject === '' ? kind : `${kind} of ${subject}`);
    try {
      return await run();
    } finally {
      this.#phases.push({ kind, cause, startMs, endMs: performance.now() });
    }
  }

  /** Runs the final checks, after faults and load have stopped. */
  async #conclude(): Promise<Report> {
    const { seed, rate, zookeeper } = this.#options;
    await this.#cluster.untilWhole();
    const calls = [...this.#load.calls];
    const owed = await untilEmpty(() => this.#cluster.owed());
    const unread: string[] = [];
    for (const load of [this.#load, this.#outcomes, this.#races])
      unread.push(...(await load.readAll()));
    const lostImports = await this.#backups.lostImports();
    const bank = this.#bank;
    bank.check('the cluster', await listBooks(this.#bankClient), bank.counts.committed);
    await this.#backups.restoreLastExport();
    const differing = await untilEmpty(() => this.#cluster.differences());
    const faults = { ...this.#faults };
    for (const { kind, cause } of this.#phases) {
      // Procedures inject faults of their own.
      if (cause === 'fault' && !(kind in this.#faults)) faults[kind] = (faults[kind] ?? 0) + 1;
    }
    return {
      seed,
      rate,
      seconds: (performance.now() - this.#startMs) / 1_000,
      membership: zookeeper ? 'zookeeper' : 'static',
      faults,
      procedures: this.#procedures.completed,
      procedureFailures: this.#procedures.failures,
      callers: callerCountsOf(this.#outcomes.calls),
      races: this.#races.contested,
      bank: bank.counts,
      ...rowsOf(calls, this.#phases),
      owed,
      differing,
      unread,
      violations: [
        ...violationsIn(this.#outcomes.history),
        ...violationsIn(this.#load.history),
        ...problemsOf(this.#races.calls),
        ...lostImports,
        ...bank.violations,
      ],
    };
  }

  #log(line: string): void {
    const seconds = (performance.now() - this.#startMs) / 1_000;
    this.#options.log(`${seconds.toFixed(1).padStart(6)} s  ${line}`);
  }
}

function violationsIn(history: readonly Call[]): readonly string[] {
  return [...miscountedIncrementsIn(history), ...problemsOf(history)];
}

/** Checks a history that is still growing, so it ignores values whose write is not yet recorded. */
function hasWrongOutcome(history: readonly Call[]): boolean {
  const denied = history.filter(({ kind, outcome }) => kind === 'put' && outcome === 'failed');
  const deniedTexts = new Set(denied.map(({ text }) => text));
  const isDeniedValue = ({ kind, outcome, text }: Call) =>
    kind === 'get' && outcome === 'ok' && deniedTexts.has(text);
  return history.some(isDeniedValue) || miscountedIncrementsIn(history).length > 0;
}

/** Polls until `find` returns nothing or time runs out, and returns its last result. */
async function untilEmpty(find: () => Promise<readonly string[]>): Promise<readonly string[]> {
  const endMs = performance.now() + settledMsMax;
  let found = await find();
  while (found.length > 0 && performance.now() < endMs) {
    await sleep(200);
    found = await find();
  }
  return found;
}
