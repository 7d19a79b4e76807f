import { realtimeStartMs } from '../../support/simulated-time.ts';
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import { brokenLedgerIn, type LedgerChange, type LedgerView } from '../checkers/ledger.ts';
import type {
  Caller,
  Operation,
  TypedCall,
  TypedWorkload,
  WorkloadContext,
} from './typed-operation.ts';

interface Ledger {
  readonly key: string;
  readonly changes: LedgerChange[];
  readonly views: LedgerView[];
}

type List = { readonly ids: readonly string[]; readonly padding: string };

/** Each increment has one digit of the sum to itself, and 26 digits fit a safe integer. */
const counterBase = 4;
const incrementsPerCounter = 26;
const dayMs = 86_400_000;

/**
 * Updates, increments and TTL changes that can each be recognized in the value:
 *
 * - An update appends its ID to a list, and keeps the list's TTL.
 * - The nth increment of a counter adds the nth power of 4.
 * - The nth `expire` gives the list a TTL of n days. The TTL is checked as a register.
 */
export class TypedLedgers implements TypedWorkload {
  readonly #context: WorkloadContext;
  readonly #list: Ledger = { key: 'list', changes: [], views: [] };
  readonly #counters: Ledger[] = [];
  readonly #ttlCalls: Call[] = [];
  #updates = 0;
  #increments = 0;
  #expires = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  readonly operations: Readonly<Record<string, Operation>> = {
    update: (caller) => this.#update(caller),
    expire: (caller) => this.#expire(caller),
    readList: (caller) => this.#readList(caller),
    increment: (caller) => this.#increment(caller),
    // The coordinator batches concurrent increments.
    incrementBurst: (caller) => Promise.all([1, 2, 3].map(() => this.#increment(caller))),
    readCounter: (caller) => this.#readCounter(caller, this.#counter),
  };

  finalReads(): readonly Operation[] {
    return [
      (caller) => this.#readList(caller),
      ...this.#counters.map((counter) => (caller: Caller) => this.#readCounter(caller, counter)),
    ];
  }

  problems(): readonly string[] {
    const ledgers = [this.#list, ...this.#counters].flatMap(({ key, changes, views }) =>
      brokenLedgerIn(changes, views).map((problem) => `key ${key}: ${problem}`),
    );
    return [...ledgers, ...problemsOf(this.#ttlCalls)];
  }

  /** The counter that takes the next increment. */
  get #counter(): Ledger {
    const index = Math.floor(this.#increments / incrementsPerCounter);
    this.#counters[index] ??= { key: `${index}-counter`, changes: [], views: [] };
    return this.#counters[index];
  }

  async #update({ client, options, observe }: Caller): Promise<void> {
    const { key, changes, views } = this.#list;
    const id = `update ${++this.#updates}`;
    const padding = this.#context.padding('json');
    const append = (list: List | undefined) => ({ ids: [...(list?.ids ?? []), id], padding });
    const call = client.update<List>(key, append, { ...options, keepTtl: true });
    const { result, startMs, endMs, outcome } = await observe('update', call);
    changes.push({ id, startMs, endMs, outcome });
    if (result !== undefined) views.push({ startMs, endMs, ids: result.value.ids });
  }

  async #expire({ client, options, observe }: Caller): Promise<void> {
    const { key, views } = this.#list;
    const days = ++this.#expires;
    const observed = await observe('expire', client.expire(key, days * dayMs, options));
    if (observed.result !== false) return this.#recordTtl(observed, 'put', days);
    views.push({ startMs: observed.startMs, endMs: observed.endMs, ids: [] });
    this.#recordTtl({ ...observed, outcome: 'failed' }, 'put', days);
  }

  async #readList({ client, options, observe }: Caller): Promise<void> {
    const { key, views } = this.#list;
    const observed = await observe('get', client.getEntry<List>(key, options));
    if (observed.outcome !== 'ok') return;
    const { startMs, endMs, result } = observed;
    views.push({ startMs, endMs, ids: result.value?.ids ?? [] });
    const days = result.expireTimeMs && Math.round((result.expireTimeMs - realtimeStartMs) / dayMs);
    this.#recordTtl(observed, 'get', days);
  }

  #recordTtl(call: TypedCall, kind: 'get' | 'put', days: number | undefined): void {
    const { client, startMs, endMs, outcome } = call;
    const text = days === undefined ? undefined : `${days} days`;
    const register = { key: 'list, TTL', level: 'QUORUM', version: '' } as const;
    this.#ttlCalls.push({ ...register, client, startMs, endMs, outcome, kind, text });
  }

  async #increment({ client, options, observe }: Caller): Promise<void> {
    const { key, changes, views } = this.#counter;
    const digit = this.#increments++ % incrementsPerCounter;
    const call = client.increment(key, counterBase ** digit, options);
    const { result, startMs, endMs, outcome } = await observe('increment', call);
    changes.push({ id: `increment ${digit}`, startMs, endMs, outcome });
    if (result !== undefined) views.push({ startMs, endMs, ids: incrementsIn(result.value) });
  }

  async #readCounter({ client, options, observe }: Caller, { key, views }: Ledger): Promise<void> {
    const { result, startMs, endMs, outcome } = await observe('get', client.get(key, options));
    if (outcome === 'ok') views.push({ startMs, endMs, ids: incrementsIn(Number(result ?? 0)) });
  }
}

/** Lists each increment as often as the sum contains it. */
function incrementsIn(sum: number): string[] {
  return [...sum.toString(counterBase)]
    .reverse()
    .flatMap((count, digit) => Array.from({ length: Number(count) }, () => `increment ${digit}`));
}
