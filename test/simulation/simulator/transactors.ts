/**
 * Clients that run transactions on the keys of the other clients, and on keys of their own. They record each
 * step in the history of those clients, so every checker of single keys also judges the transactions.
 */
import { encodeText, formatHex } from '../../../src/base/bytes.ts';
import { transactionKeysMax } from '../../../src/base/limits.ts';
import { enableTransactions } from '../../../src/server/handlers/enable-transactions.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom } from '../../support/simulated-time.ts';
import {
  CallRecorder,
  type WantedStep,
  type WantedTransaction,
} from '../../support/workloads/call-recorder.ts';
import type { Call, TransactionOutcome } from '../checkers/history.ts';
import { isUnsteered, type Profile } from './profile.ts';
import type { RunOptions } from './run-seed.ts';

export type TransactionCounts = Record<TransactionOutcome, number>;

/** The first byte selects the token in a byte-ordered cluster, and some watchers follow the prefix `7`. */
const prefixes = ['7', 'F', '\x07', '7', 'z'];
/** Some frames and flushes stay slow after the faults. */
const probeTriesMax = 3;

/**
 * Adds transactions to a third of the seeds. A steered run has them only on request.
 *
 * @param keysMax limits the keys of their own, for a mode that does much work for each key.
 */
export function withTransactions<Drawn extends Profile>(
  { seed, profile: wanted }: RunOptions,
  profile: Drawn,
  keysMax = transactionKeysMax,
): Drawn {
  const random = new SeededRandom(seed * 2 + 71_001);
  const isDrawn = random.fraction() < 1 / 3 && isUnsteered(wanted);
  if (!(wanted?.hasTransactions ?? isDrawn)) return profile;
  const drawn: Partial<Profile> = {
    transactors: random.pick([1, 2, 3, 3, 6]),
    transactionKeys: Math.min(keysMax, random.pick([2, 2, 3, 3, 4, 6, 6, 8, 12, 16, 64])),
    sharedSteps: random.pick([0, 0.15, 0.3, 0.6]),
    enablesAfterMs: random.fraction() < 0.15 ? random.below(1_000) : undefined,
  };
  const isRequested = wanted?.hasTransactions === true;
  return { ...profile, ...(isRequested && lighter(random, profile)), ...drawn, ...wanted };
}

/** A run that asks for transactions spends its time on them, and less on the other workloads. */
function lighter(random: SeededRandom, profile: Profile): Partial<Profile> {
  const { clients, restMsMax, listers, watchers, expirers, typedCallers } = profile;
  return {
    clients: Math.min(clients, random.pick([2, 3, 5])),
    restMsMax: Math.max(restMsMax, random.pick([40, 150, 300])),
    listers: Math.min(listers, random.pick([0, 1])),
    watchers: Math.min(watchers, 2),
    expirers: Math.min(expirers, 1),
    ...(typedCallers !== undefined && { typedCallers: 0 }),
    lockers: 0,
    bulkKeys: 0,
    missedWrites: 0,
    endsWithClockSteps: false,
  };
}

/** The keys that only the clients of this file write. */
export function transactionKeysOf({ keys, transactionKeys: length = 0 }: Profile): Uint8Array[] {
  return Array.from({ length }, (_, index) =>
    encodeText(`${prefixes[index % prefixes.length]}tx${keys[0]}-${index}`),
  );
}

export function countTransactions(calls: readonly Call[]): TransactionCounts {
  const counts = { applied: 0, unmet: 0, failed: 0, uncertain: 0 };
  for (const { outcome } of new Set(calls.flatMap(({ transaction }) => transaction ?? [])))
    counts[outcome]++;
  return counts;
}

export class Transactors {
  /** The calls that overran their deadline. */
  readonly late: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #profile: Profile;
  readonly #recorder: CallRecorder;
  readonly #ownKeys: readonly Uint8Array[];
  readonly #sharedKeys: readonly Uint8Array[];
  readonly #counters: readonly Uint8Array[];
  #isEnabled: boolean;

  /** @param counters keys that are only checked, because their checkers allow no other writes. */
  constructor(
    cluster: SimulatedCluster,
    random: SeededRandom,
    profile: Profile,
    recorder: CallRecorder,
    counters: readonly Uint8Array[] = [],
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#profile = profile;
    this.#recorder = recorder;
    this.#ownKeys = transactionKeysOf(profile);
    this.#sharedKeys = [...profile.keys.map((key) => encodeText(String(key))), ...counters];
    this.#counters = counters;
    this.#isEnabled = profile.enablesAfterMs === undefined;
  }

  /** Runs transactions until `load` settles, and settles like it once they have ended. */
  during<Result>(load: Promise<Result>): Promise<Result> {
    const { transactors = 0, enablesAfterMs = 0, restMsMax } = this.#profile;
    if (transactors === 0) return load;
    const { time } = this.#cluster;
    let isOver = false;
    const enable = async () => {
      await time.sleep(enablesAfterMs);
      while (!isOver && !(await this.#enable())) await time.sleep(200);
    };
    const loop = async (client: string) => {
      for (;;) {
        await time.sleep(1 + this.#random.below(Math.min(Math.max(restMsMax, 60), 400)));
        if (isOver) return;
        await this.#act(client);
      }
    };
    const loops = Array.from({ length: transactors }, (_, index) => loop(`t${index}`));
    const ended = load.finally(() => {
      isOver = true;
    });
    return Promise.all([ended, enable(), ...loops]).then(() => load);
  }

  /**
   * Once the faults have ended, each of `nodes` must commit a transaction. It uses new keys, because a write
   * would hide a missed record.
   *
   * @returns any violations.
   */
  async probe(nodes: readonly string[]): Promise<string[]> {
    if (!this.#profile.transactors) return [];
    const { time } = this.#cluster;
    for (let tries = 0; tries < probeTriesMax && !(await this.#enable()); tries++)
      await time.sleep(2_000);
    const recorder = new CallRecorder(this.#cluster);
    const problems: string[] = [];
    for (const by of nodes) {
      let outcome: TransactionOutcome | undefined;
      for (let tries = 0; tries < probeTriesMax && outcome !== 'applied'; tries++) {
        // A slow frame can mark a replica down, and calls then fail at once until the frame arrives.
        if (tries > 0) await time.sleep(1_000);
        const steps = prefixes.slice(0, 3).map((prefix) => {
          const key = encodeText(`${prefix}probe ${by} ${time.nowMs}`);
          return { key, kind: 'put', condition: 'absent' } as const;
        });
        outcome = await recorder.transact({ client: 'last', by, steps, timeoutMs: 5_000 });
      }
      if (outcome !== 'applied')
        problems.push(`after the faults, a transaction through ${by} is ${outcome}`);
    }
    return problems;
  }

  /** @returns whether every node has confirmed that transactions are enabled. */
  async #enable(): Promise<boolean> {
    const by = this.#isEnabled ? undefined : this.#pickUp();
    if (by === undefined || this.#cluster.host(by).isPaused) return this.#isEnabled;
    const { context, parts } = this.#cluster.engine(by);
    const crash = new Promise<false>((resolve) =>
      this.#cluster.host(by).onKill(() => resolve(false)),
    );
    const enabled = enableTransactions({ ...context, ...parts }).then(
      () => true,
      () => false,
    );
    this.#isEnabled = await Promise.race([enabled, crash]);
    return this.#isEnabled;
  }

  /** Runs a transaction, or sometimes a single call on one of the own keys. */
  async #act(client: string): Promise<void> {
    const random = this.#random;
    const by = this.#pickUp();
    if (by === undefined) return;
    // The profile's short timeouts end a single call at a random step, and a transaction has more steps.
    const common = {
      client,
      by,
      timeoutMs: Math.min(5_000, 3 * random.pick(this.#profile.timeoutsMs)),
    };
    if (random.fraction() < 0.3) {
      const { condition, ...step } = this.#planStep(random.pick(this.#ownKeys), 0.4);
      const isConditional = step.kind !== 'get' && condition !== 'present';
      await this.#recorder.call({ ...common, ...step, ...(isConditional && { condition }) });
      return;
    }
    const keys = this.#drawKeys();
    const writes = random.pick([0, 0.5, 0.5, 1, 1]);
    const steps = keys.map((key) => this.#planStep(key, writes, Math.min(0.7, 3 / keys.length)));
    await this.#transact({ ...common, steps });
  }

  async #transact(wanted: WantedTransaction): Promise<void> {
    const host = this.#cluster.host(wanted.by);
    const { pauses, isPaused } = host;
    const startMs = this.#cluster.time.nowMs;
    const outcome = await this.#recorder.transact(wanted);
    const wasHeldUp = host.isDead || host.pauses !== pauses || host.isPaused || isPaused;
    if (!wasHeldUp && this.#recorder.calls.findLast(isBy(wanted.client))?.endMs === undefined)
      this.late.push(`a transaction through ${wanted.by} from ${startMs} on`);
    if (outcome === 'failed') await this.#cluster.time.sleep(this.#random.below(600));
  }

  #drawKeys(): Uint8Array[] {
    const random = this.#random;
    const [own, shared] = [[...this.#ownKeys], [...this.#sharedKeys]];
    const size = random.fraction() < 0.08 ? own.length : random.pick([1, 2, 2, 2, 3, 3, 4, 6]);
    return Array.from({ length: size }).flatMap(() => {
      const isShared = shared.length > 0 && random.fraction() < (this.#profile.sharedSteps ?? 0);
      const pool = isShared ? shared : own;
      return pool.splice(random.below(pool.length), 1);
    });
  }

  /**
   * Plans a step from the last result that any client has seen, so that most conditions hold.
   *
   * @param writes the probability of a write.
   * @param conditions the probability that a write has a condition.
   */
  #planStep(key: Uint8Array, writes: number, conditions = 0.5): WantedStep {
    const random = this.#random;
    const { deletes, expiring, largeValues = 0, ttlMsMax } = this.#profile;
    const name = formatHex(key);
    const seen = this.#recorder.calls.findLast(
      (call) => call.key === name && call.outcome === 'ok' && call.version !== '',
    );
    const isAbsent = seen === undefined || (seen.text === undefined && random.fraction() < 0.7);
    const condition = isAbsent ? 'absent' : seen;
    if (random.fraction() >= writes || this.#counters.includes(key))
      return { key, kind: 'get', condition };
    const isDelete = random.fraction() < deletes;
    const isPresent = seen?.text !== undefined && random.fraction() < 0.2;
    return {
      key,
      kind: isDelete ? 'delete' : 'put',
      ...(random.fraction() < conditions && { condition: isPresent ? 'present' : condition }),
      isLarge: random.fraction() < largeValues,
      ttlMs: !isDelete && random.fraction() < expiring ? 1 + random.below(ttlMsMax) : undefined,
    };
  }

  #pickUp(): string | undefined {
    const up = this.#cluster.names.filter((node) => this.#cluster.isUp(node));
    return up.length === 0 ? undefined : this.#random.pick(up);
  }
}

function isBy(client: string): (call: Call) => boolean {
  return (call) => call.client === client;
}
