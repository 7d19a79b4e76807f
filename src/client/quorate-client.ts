import { hostname } from 'node:os';
import { timeoutMsDefault } from '../base/limits.ts';
import { defaultConsistencyLevel } from '../model/consistency-level.ts';
import { SystemClock } from '../runtime/system-clock.ts';
import { SystemRandom } from '../runtime/system-random.ts';
import { parseConnectionString } from './connection-string.ts';
import { CallingView, type CallingViewInit } from './keys/calling-view.ts';
import {
  checkCodec,
  checkOptions,
  checkWork,
  connectOptions,
  viewOptions,
  type WorkArguments,
} from './keys/checked-arguments.ts';
import { type AnyValue, anyKind, type Codec } from './keys/codec.ts';
import type { UntypedValue } from './keys/deprecated.ts';
import { increment } from './keys/increment.ts';
import type {
  CallOptions,
  ConnectOptions,
  DeleteCondition,
  ExplainOptions,
  Key,
  KeyView,
  NoCondition,
  PutCondition,
  PutOptions,
  ViewOptions,
} from './keys/key-view.ts';
import type { Mirror } from './keys/mirror.ts';
import type {
  Change,
  ListedEntry,
  ListedKey,
  ListRange,
  SpelledLike,
  Spelling,
  WatchOptions,
  WatchRange,
} from './keys/range-options.ts';
import { type Claimed, type ClaimOptions, claim } from './recipes/claim.ts';
import type { RecipeContext } from './recipes/context.ts';
import { type LeadOptions, lead } from './recipes/lead.ts';
import type { HeldLock } from './recipes/lease.ts';
import { type LockOptions, lock } from './recipes/lock.ts';
import { claimOptions, lockOptions, runOnceOptions } from './recipes/options.ts';
import { type Run, type RunOnceOptions, runOnce } from './recipes/run-once.ts';
import { Calls } from './routing/calls.ts';
import { OpenWork } from './routing/open-work.ts';
import { openSeeds } from './routing/seeds.ts';
import { credentialsOf } from './transport/credentials.ts';
import { NodeClient } from './transport/node-client.ts';
import { resolveAddress } from './transport/resolve-address.ts';
import type { KeyEntry, Sum, WriteOutcome, Written } from './transport/responses.ts';

const connectTimeoutMsDefault = 5_000;
/** How long a node may take to say who it is. */
const describeMsMax = 2_000;

/**
 * A client of a cluster. Each call goes to a node that has the key, calls made at the same time share
 * a message, and a call that fails is sent to another node where that is safe. Values come back as the
 * kind they were stored as; {@link QuorateClient.view} gives access to values of one type, checked.
 */
export class QuorateClient implements AsyncDisposable {
  readonly #calls: Calls;
  readonly #options: Omit<CallingViewInit<unknown>, 'codec' | 'prefix'>;
  readonly #values: CallingView<unknown>;
  readonly #recipes: RecipeContext;
  /** Settles once it is closed. */
  #end: Promise<void> | undefined;

  private constructor(calls: Calls, options: ConnectOptions) {
    this.#calls = calls;
    this.#options = {
      consistency: options.consistency ?? defaultConsistencyLevel,
      timeoutMs: options.timeoutMs ?? timeoutMsDefault,
      numberKeys: options.numberKeys,
    };
    this.#values = this.#view(anyKind, {});
    this.#recipes = {
      clock: calls.clock,
      random: calls.random,
      keys: this.view(anyKind, { consistency: 'QUORUM' }),
      openWork: new OpenWork(),
      process: `${hostname()}:${process.pid}`,
    };
  }

  /**
   * Connects to a cluster, and waits until a node of it takes calls.
   *
   * @param target some nodes of it, as `[quorate://][user:secret@]host:port,host:port`, or the ZooKeeper that knows
   *   them, as `zookeeper://host:port,host:port/root`; options may follow as
   *   `?consistency=quorum&timeout=2s`.
   * @param options take precedence over those in the target.
   * @throws QuorateError CONFIGURATION if the target is wrong, NO_COORDINATOR if no node takes calls
   *   in time.
   */
  static async connect(target: string, options: ConnectOptions = {}): Promise<QuorateClient> {
    const parsed = parseConnectionString(target);
    const all = {
      ...checkOptions(parsed.options, connectOptions),
      ...definedOf(checkOptions(options, connectOptions)),
    };
    const machine = { clock: new SystemClock(), random: new SystemRandom() };
    const seeds = await openSeeds(machine, parsed.seeds);
    const asked = { timeoutMs: describeMsMax, isSingleUse: true, ...credentialsOf(all) };
    const open = (address: string) => new NodeClient(address, asked);
    const calls = new Calls(
      { ...machine, seeds, open },
      {
        coordinator: all.coordinator,
        clusterId: all.clusterId,
        isPipelining: all.pipelining ?? true,
        isHedging: all.hedging ?? true,
      },
    );
    if (all.connectTimeoutMs === undefined && parsed.seeds.kind === 'nodes') {
      const lookups = parsed.seeds.addresses.map((address) => resolveAddress(address));
      // The links retry failed lookups and report their cause.
      await Promise.any(lookups).catch(() => undefined);
    }
    try {
      await calls.connect(all.connectTimeoutMs ?? connectTimeoutMsDefault);
    } catch (error: unknown) {
      await calls.close();
      throw error;
    }
    return new QuorateClient(calls, all);
  }

  /**
   * The keys that begin with a prefix, with values of one type.
   *
   *     const users = client.view(json<User>(), { prefix: 'user:' });
   *     await users.put('42', { name: 'Ada' });   // the key "user:42"
   */
  view<T>(codec: Codec<T>, options: ViewOptions = {}): KeyView<T> {
    checkCodec(codec);
    return this.#view(codec, checkOptions(options, viewOptions));
  }

  #view<T>(codec: Codec<T>, options: ViewOptions): CallingView<T> {
    const { prefix = '', consistency, timeoutMs } = options;
    return new CallingView(this.#calls, {
      ...this.#options,
      codec,
      prefix,
      consistency: consistency ?? this.#options.consistency,
      timeoutMs: timeoutMs ?? this.#options.timeoutMs,
    });
  }

  /**
   * The value of a key as the kind that was put: text, bytes or JSON; `undefined` if it is absent.
   *
   *     const cart = await client.get<Cart>('cart:7');
   *
   * Nothing checks that it is a `T`; a view does, with the parser of {@link json}.
   *
   * @throws QuorateError
   */
  get<T = UntypedValue>(key: Key, options?: CallOptions): Promise<T | undefined> {
    return this.#values.get(key, options) as Promise<T | undefined>;
  }

  /** The value of a key as {@link get} has it, with all that is known of it. @throws QuorateError */
  getEntry<T = UntypedValue>(key: Key, options?: ExplainOptions): Promise<KeyEntry<T>> {
    return this.#values.getEntry(key, options) as Promise<KeyEntry<T>>;
  }

  /**
   * The values of many keys, in the order of the keys; `undefined` where one is absent.
   *
   *     const [name, age] = await client.getMany(['name', 'age']);
   *
   * @throws QuorateError
   */
  getMany<T = unknown>(keys: readonly Key[], options?: CallOptions): Promise<(T | undefined)[]> {
    return this.#values.getMany(keys, options) as Promise<(T | undefined)[]>;
  }

  /**
   * Lists keys in order, with their values.
   *
   *     for await (const { key, value } of client.list<Cart>({ prefix: 'cart:' })) …
   *
   * Each is as a get would have read it at some moment during the loop. If a node fails, another goes on
   * behind the last key.
   *
   * @param options its `timeoutMs` says how long to go on while no node answers, not how long a list may
   *   take.
   * @throws QuorateError, in the loop
   */
  list<T = unknown, Given extends Spelling = string>(
    range?: ListRange<Given> & { readonly keysOnly?: false | undefined },
    options?: CallOptions,
  ): AsyncIterable<ListedEntry<T, SpelledLike<Given>>>;
  /** Lists keys in order, without their values. @throws QuorateError, in the loop */
  list<Given extends Spelling = string>(
    range: ListRange<Given>,
    options?: CallOptions,
  ): AsyncIterable<ListedKey<SpelledLike<Given>>>;
  list(range: ListRange<Spelling> = {}, options?: CallOptions): AsyncIterable<never> {
    return this.#values.list(range, options) as AsyncIterable<never>;
  }

  /**
   * Tells what changes, until the loop is left or the signal is aborted.
   *
   *     for await (const change of client.watch({ prefix: 'config:' }, { signal })) {
   *       if (change.type === 'put') …
   *     }
   *
   * Every write that was acknowledged at QUORUM arrives, or a newer one of the same key; never an older one.
   * If a node fails, another goes on where it was, for as long as it takes to find one. To have the keys
   * themselves at hand, use {@link mirror}.
   *
   * @throws QuorateError, in the loop
   */
  watch<T = unknown, Given extends Spelling = string>(
    range?: WatchRange<Given>,
    options?: WatchOptions,
  ): AsyncIterable<Change<T, SpelledLike<Given>>> {
    const view = this.#values as KeyView<T>;
    return view.watch(range, options);
  }

  /**
   * The keys that begin with a prefix, in memory and kept current: for what is read often and changes
   * seldom, such as a configuration.
   *
   *     const config = client.mirror<string>('config:');
   *     await config.ready;
   *     config.get('config:colour');
   *
   * Reading costs nothing and never fails. While no node answers, the mirror keeps what it has, and its
   * `problem` says why it may be out of date.
   */
  mirror<T = unknown>(prefix: string): Mirror<T> {
    checkOptions({ prefix }, viewOptions);
    return this.#values.mirror(prefix) as Mirror<T>;
  }

  /**
   * Stores text, a `Uint8Array`, or anything that JSON gives back as it was, if a condition holds: in the
   * same step, so that no other write can come between.
   *
   *     const { applied, current } = await client.put('seat:12A', 'Ada', { ifAbsent: true });
   *
   * @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome.
   */
  put(
    key: Key,
    value: AnyValue,
    options: PutOptions & PutCondition,
  ): Promise<WriteOutcome<UntypedValue>>;
  /**
   * Stores text, a `Uint8Array`, or anything that JSON gives back as it was, and refuses the rest.
   *
   * @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome.
   */
  put(key: Key, value: AnyValue, options?: PutOptions & NoCondition): Promise<Written>;
  put(key: Key, value: AnyValue, options?: PutOptions): Promise<Written | WriteOutcome<unknown>> {
    return this.#values.put(key, value, options);
  }

  /** Deletes a key if a condition holds, as {@link put} does. @throws QuorateError */
  delete(key: Key, options: ExplainOptions & DeleteCondition): Promise<WriteOutcome<UntypedValue>>;
  /** Deletes a key. @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome. */
  delete(key: Key, options?: ExplainOptions & NoCondition): Promise<Written>;
  delete(key: Key, options?: ExplainOptions): Promise<Written | WriteOutcome<unknown>> {
    return this.#values.delete(key, options);
  }

  /**
   * Always rejects with INVALID_ARGUMENT. It exists so that the client is a `KeyView<string>`.
   *
   * @deprecated Clear a view with a prefix.
   */
  clear(options?: CallOptions): Promise<number> {
    return this.#values.clear(options);
  }

  /**
   * Changes a value: reads it, and stores what `change` makes of it unless somebody else has written the
   * key in the meantime; then again with what is there now.
   *
   *     await client.update<Cart>('cart:7', (cart) => ({ ...cart, count: 2 }));
   *
   * @param change gets `undefined` if the key is absent. It may run several times. What it throws ends
   *   the update, and nothing is stored.
   * @param options as for a put: without `ttlMs` the new value never expires.
   * @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome.
   */
  update<T extends AnyValue>(
    key: Key,
    change: (value: T | undefined) => T | Promise<T>,
    options?: PutOptions,
  ): Promise<Written & { readonly value: T }> {
    const view = this.#values as KeyView<T>;
    return view.update(key, change, options);
  }

  /**
   * Adds to a whole number; an absent key counts as 0. No addition is lost, however many add at once.
   *
   *     const { value } = await client.increment('hits');
   *
   * @param by a whole number; below 0 it is taken away.
   * @param options `ttlMs` counts only when the call creates the number.
   * @throws QuorateError NOT_A_NUMBER if the key holds something else; its `mayHaveApplied` tells an
   *   uncertain outcome.
   */
  increment(key: Key, by = 1, options: PutOptions = {}): Promise<Sum> {
    return increment(this.#calls, this.#options, key, by, options);
  }

  /**
   * Runs a job in one of all processes that ask for it, such as a job that each replica of a service has
   * on its schedule.
   *
   *     const { ran } = await client.runOnce('mail:2026-12-17', sendMail);
   *
   * It is run once at most. If its process dies in the middle, or the job throws, nobody runs it again.
   *
   * @throws QuorateError whose `mayHaveApplied` is true if it cannot be known whether this process was to
   *   run it: then it did not, and no other will. And what the job throws.
   */
  async runOnce<T>(
    name: string,
    ...args: WorkArguments<RunOnceOptions, () => Promise<T> | T>
  ): Promise<Run<T>> {
    return this.#recipes.openWork.add(
      runOnce(this.#recipes, name, ...checkWork(name, args, runOnceOptions)),
    );
  }

  /**
   * Waits for a lock, works, and gives the lock back. Waiters are served roughly in arrival order.
   *
   *     await client.lock('report', async ({ token, signal }) => { … });
   *
   * If the process dies, the lock is free after `ttlMs`. If it sleeps for longer, another gets the lock,
   * and `signal` is aborted at waking up; what it writes until it looks at that, only `token` can stop.
   *
   * @returns what the work returns.
   * @throws QuorateError LOCK_LOST if the lock was lost before the work was done, CANCELLED if the wait
   *   was given up. And what the work throws.
   */
  async lock<T>(
    name: string,
    ...args: WorkArguments<LockOptions, (lock: HeldLock) => Promise<T> | T>
  ): Promise<T> {
    return this.#recipes.openWork.add(
      lock(this.#recipes, name, ...checkWork(name, args, lockOptions)),
    );
  }

  /**
   * Works for as long as this process is the leader of all that ask. Its signal is aborted before another
   * can lead; then it stands again.
   *
   *     await client.lead('billing', async (signal) => { while (!signal.aborted) … });
   *
   * @returns when the work is done, or the `signal` in the options is aborted.
   * @throws what the work throws.
   */
  async lead(
    name: string,
    ...args: WorkArguments<
      LeadOptions,
      (signal: AbortSignal, token: string) => Promise<void> | void
    >
  ): Promise<void> {
    return this.#recipes.openWork.add(
      lead(this.#recipes, name, ...checkWork(name, args, lockOptions)),
    );
  }

  /**
   * Works on a request that may arrive several times, such as a payment that a browser sends again.
   * Whoever comes second gets the stored answer, or `done: false` while the first is still at work.
   *
   *     const { done, answer } = await client.claim(`order:${idempotencyKey}`, () => placeOrder(cart));
   *
   * If the work throws, or its process dies, the next request does it anew: what was done until then must
   * bear that.
   *
   * @throws QuorateError LOCK_LOST if another process has claimed the request meanwhile, because this one
   *   slept; INVALID_VALUE if the answer cannot be stored, such as one with a Date: the work is not done
   *   again then, and who asks later gets no answer. And what the work throws.
   */
  async claim<T>(
    name: string,
    ...args: WorkArguments<ClaimOptions, (claim: HeldLock) => Promise<T> | T>
  ): Promise<Claimed<T>> {
    return this.#recipes.openWork.add(
      claim(this.#recipes, name, ...checkWork(name, args, claimOptions)),
    );
  }

  /**
   * Takes no more calls, waits for the open ones, and disconnects. `await using` calls it too.
   *
   * Work under way in {@link lock}, {@link lead}, {@link claim} and {@link runOnce} is told to stop first, by
   * its signal. It has 5 s for that, may use the client until then, and gives back what it holds.
   */
  close(): Promise<void> {
    this.#end ??= this.#endAll();
    return this.#end;
  }

  async #endAll(): Promise<void> {
    const { clock, openWork } = this.#recipes;
    const stopped = openWork.end(clock);
    // Without such work no call is taken from now on.
    if (stopped !== undefined) await stopped;
    await this.#calls.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** The options that are set: `undefined` must not override the target. */
function definedOf(options: ConnectOptions): ConnectOptions {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}
