/**
 * Runs a callback as an optimistic transaction. Its reads become the conditions of one `Transact` call, which
 * also carries its writes. A run may see values of different instants, so neither its result nor its
 * exception is delivered before that call has validated the reads.
 */
import { bytesToMapKey } from '../../base/bytes.ts';
import { withLastFailure } from '../../base/last-failure.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { keyBytes } from '../../model/key-bytes.ts';
import { jitteredBackoffMs, pause } from '../../runtime/backoff.ts';
import { cancelled, untilAborted } from '../../runtime/cancelled.ts';
import { awaitWithin } from '../../runtime/clock.ts';
import { outgoingRequest } from '../../wire/codecs/outgoing-request.ts';
import type { PlainKey } from '../../wire/key-proto.ts';
import type { GetResult } from '../transport/responses.ts';
import { checkOneExpiry, checkOptions, expiryOptions } from './checked-arguments.ts';
import type { ViewAccess } from './client-key-view.ts';
import { errorWithKey } from './error-with-key.ts';
import type { ExpiryOptions, Key, Transaction, TransactionView } from './key-view.ts';
import { commit, type Step, type TransactContext, type Write } from './transact.ts';
import { contentionTimeout, expiryAfter, waitFractionMax } from './update.ts';

/** What one run has done with a key. */
interface KeyState {
  readonly key: PlainKey;
  readonly writes: (Write & ExpiryOptions)[];
  reading?: Promise<GetResult>;
  read?: GetResult;
}

/** The end of the whole call. Once it has passed, `leftMs` throws `error`. */
interface Deadline {
  leftMs(): number;
  error(): QuorateError;
}

/** Implements `QuorateClient.transaction`. */
export async function transaction<Result>(
  context: TransactContext,
  work: (tx: Transaction) => Result | Promise<Result>,
): Promise<Result> {
  if (typeof work !== 'function')
    throw QuorateError.invalid('work', 'the first argument must be a function');
  const { calls, signal, timeoutMs } = context;
  const startMs = calls.clock.monotonicMs();
  for (let tries = 0; ; tries++) {
    const error = () =>
      withLastFailure(contentionTimeout(tries, 'transaction'), calls.problem(startMs));
    const leftMs = (limitMs = timeoutMs): number => {
      const ms = startMs + limitMs - calls.clock.monotonicMs();
      if (ms > 0) return ms;
      throw error();
    };
    // A rerun that starts late would time out in its commit, with an unknown outcome.
    const rerunMs = timeoutMs * waitFractionMax;
    if (tries > 0)
      await pause(calls, Math.min(jitteredBackoffMs(calls, tries - 1), leftMs(rerunMs)), signal);
    const run = new Run(context, { leftMs, error });
    const [ended] = await Promise.allSettled([run.execute(work)]);
    if (run.failure !== undefined) throw run.failure;
    const steps = ended.status === 'fulfilled' ? ended.value.steps : run.steps(false);
    if (steps.length > 0 && !(await commit(context, steps, leftMs())).applied) continue;
    if (ended.status === 'rejected') throw ended.reason;
    return ended.value.result;
  }
}

/** Only an object counts, so that `keys.map(tx.get)` works. */
function refuseOptions(method: string, [options]: readonly unknown[]): void {
  if (options instanceof Object)
    throw QuorateError.invalid('options', `tx.${method} has no options`);
}

/** One call of the callback. */
class Run {
  /** The error of a read, or the timeout. Such a run cannot be validated, even if its callback has caught the error. */
  failure: unknown;
  readonly #context: TransactContext;
  readonly #deadline: Deadline;
  readonly #keys = new Map<string, KeyState>();
  #isOver = false;

  constructor(context: TransactContext, deadline: Deadline) {
    this.#context = context;
    this.#deadline = deadline;
  }

  async execute<Result>(work: (tx: Transaction) => Result | Promise<Result>) {
    const { access, calls, signal } = this.#context;
    if (signal?.aborted) throw cancelled(signal);
    const tx = {
      ...this.#view(access()),
      view: (view, ...options: unknown[]) => {
        refuseOptions('view', options);
        return this.#view(access(Object(view)));
      },
    } as Transaction;
    const limitMs = this.#deadline.leftMs();
    const running = untilAborted(Promise.try(work, tx), signal);
    const hasEnded = await awaitWithin(calls.clock, running, limitMs).finally(() => {
      this.#isOver = true;
    });
    if (!hasEnded) {
      // A pending read ends at the same deadline, and its error names the cause.
      await Promise.allSettled(this.#keys.values().map(({ reading }) => reading));
      this.failure ??= this.#deadline.error();
      throw this.failure;
    }
    const result = await running;
    const inheriting = this.#keys.values().filter(({ writes: [first] }) => {
      return first?.value && (first.keepTtl ?? (first.ttlMs ?? first.expireTimeMs) === undefined);
    });
    await Promise.all(inheriting.map((state) => this.#read(state)));
    return { result, steps: this.steps(true) };
  }

  /** An expired value was read as absent, and would fail `ifVersion`. Tombstone GC changes versions too. */
  steps(hasWrites: boolean): Step[] {
    return [...this.#keys.values()].flatMap(({ key, read, writes }) => {
      let write: Write | undefined;
      try {
        for (const next of hasWrites ? writes : [])
          write = { value: next.value, ...(next.value && expiryAfter(write ?? read, next)) };
      } catch (error: unknown) {
        throw errorWithKey(QuorateError.from(error), key);
      }
      const condition = read?.value
        ? { ifVersion: read.version }
        : { ifAbsent: read && (true as const) };
      return read || write ? { key, write, ...condition } : [];
    });
  }

  #view<T>(view: ViewAccess<T>): TransactionView<T> {
    const stateOf = (given: Key): KeyState => {
      this.#checkOpen();
      const key = view.fullKey(given);
      return this.#keys.getOrInsert(bytesToMapKey(keyBytes(key)), { key, writes: [] });
    };
    const get = async (key: Key): Promise<T | undefined> => {
      const state = stateOf(key);
      const { value } = state.writes.at(-1) ?? (await this.#read(state));
      this.#checkOpen();
      return view.decode(value, state.key);
    };
    return {
      get: (key, ...options: unknown[]) => {
        refuseOptions('get', options);
        const value = get(key);
        // The callback may return before it has awaited every read that it started.
        value.catch(() => undefined);
        return value;
      },
      put: (key, value, given = {}) => {
        const { writes, read } = stateOf(key);
        const options = checkOptions(given, expiryOptions);
        checkOneExpiry(options);
        writes.push({ ...options, value: view.encode(value, (writes.at(-1) ?? read)?.value) });
      },
      delete: (key, ...options: unknown[]) => {
        refuseOptions('delete', options);
        stateOf(key).writes.push({ value: undefined });
      },
    };
  }

  async #read(state: KeyState): Promise<GetResult> {
    const { calls, signal } = this.#context;
    const request = outgoingRequest('get', state.key, undefined, 'QUORUM', {});
    state.reading ??= calls.make(request, this.#deadline.leftMs(), signal, (response) =>
      response.entry(),
    );
    state.read = await state.reading.catch((error: unknown) => {
      this.failure ??= error;
      throw error;
    });
    return state.read;
  }

  #checkOpen(): void {
    if (!this.#isOver) return;
    throw QuorateError.invalid(
      'tx',
      'the callback of the transaction has ended: await each tx.get inside it',
    );
  }
}
