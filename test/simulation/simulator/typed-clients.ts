import { QuorateError } from '../../../src/base/quorate-error.ts';
import { Semaphore } from '../../../src/base/semaphore.ts';
import type { CallOptions } from '../../../src/client/keys/key-view.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import { connectClient } from '../../support/simulated-client.ts';
import type { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { SeededRandom, SimulatedHost } from '../../support/simulated-time.ts';
import { ClientFaults } from './client-faults.ts';
import type { Profile } from './profile.ts';
import { TypedLedgers } from './typed-ledgers.ts';
import type { Observed, Operation, TypedCall, TypedWorkload } from './typed-operation.ts';
import { TypedRecipes } from './typed-recipes.ts';
import { TypedRegisters } from './typed-registers.ts';

/** A call with a timeout must end within this margin after its deadline. */
const lateMs = 100;
const lockingMethods = ['lock', 'tryLock', 'lead', 'claim', 'runOnce'];
/** Methods whose duration `timeoutMs` does not limit. */
const unlimitedMethods = ['putMany', 'deleteMany', 'register', 'list', 'watch', ...lockingMethods];
/** Slow frames and flushes outlast the faults, so a call after them may need a retry. */
const finalTriesMax = 3;
/** Few enough for the smallest scaled limit on a client's calls. */
const finalCallersMax = 12;
/** Just above the size from which the response quota may refuse a value. */
const largeBytes = { text: 66_000, json: 9_500 };

/**
 * Callers that use the typed client, through the real pipeline and each node's response quota. The
 * checks judge what a caller saw after the client's retries, where the direct callers of clients.ts
 * see a coordinator's result. After the faults, every kind of operation must succeed.
 */
export class TypedClients {
  /** The calls made during the faults. */
  readonly calls: TypedCall[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #profile: Profile;
  readonly #random: SeededRandom;
  readonly #faults: ClientFaults;
  readonly #workloads: readonly TypedWorkload[];
  readonly #clients: QuorateClient[] = [];
  readonly #problems: string[] = [];

  /** Advances time until the clients are connected. @returns `undefined` if the profile has none. */
  static async connect(
    cluster: SimulatedCluster,
    seed: number,
    profile: Profile,
  ): Promise<TypedClients | undefined> {
    if (!profile.typedCallers) return undefined;
    const typed = new TypedClients(cluster, seed, profile);
    await cluster.time.settle(typed.#connect());
    return typed;
  }

  private constructor(cluster: SimulatedCluster, seed: number, profile: Profile) {
    const random = new SeededRandom(seed * 2 + 42);
    this.#cluster = cluster;
    this.#profile = profile;
    this.#random = random;
    this.#faults = new ClientFaults(cluster, random);
    const largeShare = random.pick([0.1, 0.4, 0.8]);
    // Under scaled limits, a value must still fit a link and an idle response quota.
    const { linkBytesMax, responseQuotaBytesMax } = cluster.capacity;
    const bytesMax = { text: linkBytesMax / 4, json: responseQuotaBytesMax / 128 };
    const padding = (kind: 'text' | 'json') => {
      const bytes = random.fraction() < largeShare ? largeBytes[kind] + random.below(8_000) : 0;
      return 'x'.repeat(Math.min(bytes, bytesMax[kind]));
    };
    const context = { time: cluster.time, random, stored: cluster.audit.stored, padding };
    this.#workloads = [
      new TypedRegisters(context),
      new TypedLedgers(context),
      new TypedRecipes(context),
    ];
  }

  /** Settles when the workload's time is over and all callers have made their last call. */
  async run(): Promise<void> {
    const { time } = this.#cluster;
    const { durationMs, typedCallers: length = 0 } = this.#profile;
    const random = this.#random;
    const endMs = time.nowMs + durationMs;
    const restMsMax = random.pick([20, 60, 200]);
    const weighted = this.#operations.flatMap((operation) =>
      Array.from({ length: random.pick([0, 1, 1, 4]) }, () => operation),
    );
    const callers = Array.from({ length }, async (_, index) => {
      while (weighted.length > 0 && time.nowMs < endMs) {
        await time.sleep(1 + random.below(restMsMax));
        this.calls.push(...(await this.#perform(random.pick(weighted), index, this.#options())));
      }
    });
    await Promise.all([...callers, this.#faults.run(endMs)]);
  }

  /** Checks that every operation succeeds, and closes the clients. Call it after the faults. */
  async finish(): Promise<void> {
    const { time } = this.#cluster;
    const window = new Semaphore(finalCallersMax);
    const succeedAll = (operations: readonly Operation[]) =>
      Promise.all(operations.map((each, index) => window.run(() => this.#succeed(each, index))));
    try {
      await time.settle(succeedAll(this.#operations), 300_000);
      await time.settle(succeedAll(this.#workloads.flatMap((each) => each.finalReads())), 300_000);
      await time.settle(Promise.all(this.#clients.map((client) => client.close())));
    } catch (error: unknown) {
      this.#problems.push(`the typed clients did not finish after the faults: ${error}`);
    }
  }

  /** Checks the history and the stored records. */
  problems(): readonly string[] {
    return [...this.#workloads.flatMap((workload) => workload.problems()), ...this.#problems];
  }

  get #operations(): readonly Operation[] {
    return this.#workloads.flatMap(({ operations }) => Object.values(operations));
  }

  async #connect(): Promise<void> {
    const cluster = this.#cluster;
    for (let index = 1 + this.#random.below(3); index > 0; index--) {
      // Ring changes never remove the first node.
      const coordinator = this.#random.fraction() < 0.15 ? cluster.names[0] : undefined;
      const open = (node: string) => this.#faults.open(index, node);
      const host = new SimulatedHost(cluster.time);
      this.#clients.push(await connectClient(cluster, { coordinator }, host, open));
    }
  }

  #options(): CallOptions {
    const { time } = this.#cluster;
    const random = this.#random;
    const timeoutMs = random.pick(this.#profile.timeoutsMs);
    const consistency = random.fraction() < 0.1 ? 'ALL' : 'QUORUM';
    if (random.fraction() >= 0.1) return { timeoutMs, consistency };
    const cancellation = new AbortController();
    time.at(time.nowMs + random.below(random.pick([20, 300])), () => cancellation.abort());
    return { timeoutMs, consistency, signal: cancellation.signal };
  }

  async #succeed(operation: Operation, index: number): Promise<void> {
    for (let tries = 1; ; tries++) {
      const calls = await this.#perform(operation, index, { timeoutMs: 10_000 }, 'last');
      const failed = calls.find(({ error }) => error !== undefined);
      if (failed === undefined) return;
      if (tries < finalTriesMax) continue;
      this.#problems.push(`${failed.method} keeps failing after the faults: ${failed.error}`);
      return;
    }
  }

  /** @returns the calls that the operation made. */
  async #perform(
    operation: Operation,
    index: number,
    options: CallOptions,
    prefix = 't',
  ): Promise<readonly Observed<unknown>[]> {
    const { time } = this.#cluster;
    const name = `${prefix}${index}`;
    const client = this.#clients[index % this.#clients.length] as QuorateClient;
    const calls: Observed<unknown>[] = [];
    const observe = async <T>(method: string, call: Promise<T>): Promise<Observed<T>> => {
      const startMs = time.nowMs;
      const ending = await call.then((result) => ({ outcome: 'ok', result }) as const, failureOf);
      const observed = { client: name, method, startMs, endMs: time.nowMs, ...ending };
      this.#check(observed, options);
      calls.push(observed);
      return observed;
    };
    await operation({ name, client, options, observe });
    return calls;
  }

  #check(
    { method, startMs, endMs, error }: Observed<unknown>,
    { timeoutMs = 0, signal }: CallOptions,
  ) {
    const call = `the typed client's ${method} from ${startMs} ms on`;
    if (endMs > startMs + timeoutMs + lateMs && !unlimitedMethods.includes(method)) {
      this.#problems.push(`${call} ended at ${endMs} ms, with a timeout of ${timeoutMs} ms`);
    }
    // Without a signal, the recipes cancel their own wait for a lock.
    const isAborted = signal?.aborted ?? ['lock', 'tryLock', 'lead'].includes(method);
    const isCancelled = error?.code === 'CANCELLED' && isAborted;
    const isLost = error?.code === 'LOCK_LOST' && lockingMethods.includes(method);
    if (error && !error.retryable && !isCancelled && !isLost) {
      this.#problems.push(`${call} failed with ${error.code}: ${error.message}`);
    }
  }
}

function failureOf(thrown: unknown) {
  const error = QuorateError.from(thrown);
  return { outcome: error.mayHaveApplied ? 'uncertain' : 'failed', error } as const;
}
