import { isDeepStrictEqual } from 'node:util';
import { encodeText } from '../../../src/base/bytes.ts';
import { BulkWriteError } from '../../../src/client/keys/bulk-write-error.ts';
import type { KeyEntry, WriteOutcome } from '../../../src/client/transport/responses.ts';
import { describeCall } from '../checkers/call-lines.ts';
import { problemsOf } from '../checkers/check-history.ts';
import type { Call } from '../checkers/history.ts';
import type {
  Caller,
  Observed,
  Operation,
  TypedWorkload,
  WorkloadContext,
} from './typed-operation.ts';

/** The first bytes differ, so that the keys have different replicas under either partitioner. */
const keys = ['a-register', 'R-register', '~-register'];

/** Text that starts with its ID, or JSON that contains it. Only JSON text keeps a long integer exact. */
type Value = string | { readonly id: string; readonly padding: string; readonly long?: bigint };
type Entry = Pick<KeyEntry<unknown>, 'value' | 'version'>;
const watchMsMax = 2_000;

/** What a write stores, and what its condition expects. */
type Write = Pick<Call, 'key' | 'kind' | 'text' | 'replaced'>;

/** Gets, lists, watches, and plain, conditional and bulk writes, checked as a linearizable history. */
export class TypedRegisters implements TypedWorkload {
  readonly #context: WorkloadContext;
  readonly #calls: Call[] = [];
  /** The value of each put, by its ID. */
  readonly #values = new Map<string, Value>();
  readonly #altered: string[] = [];
  #lastId = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  readonly operations: Readonly<Record<string, Operation>> = {
    get: (caller) => this.#get(caller, this.#context.random.pick(keys)),
    list: async (caller) => {
      const key = this.#context.random.pick(keys);
      const observed = await caller.observe(
        'list',
        firstOf(caller.client.list({ prefix: key }, caller.options)),
      );
      if (observed.result) this.#record(observed, this.#readOf(key, observed.result));
    },
    watch: async (caller) => {
      const { random, time } = this.#context;
      const key = random.pick(keys);
      // A watch outlasts any outage, which may last until the workload has ended.
      const end = new AbortController();
      time.at(time.nowMs + watchMsMax, () => end.abort());
      const changes = caller.client.watch({ key, includeCurrent: true }, { signal: end.signal });
      const { result } = await caller.observe('watch', firstOf(changes));
      if (result?.type === 'put') this.#readOf(key, result);
    },
    put: async (caller) => {
      const { write, value } = this.#planPut();
      const call = caller.client.put(write.key, value, caller.options);
      const observed = await caller.observe('put', call);
      this.#record(observed, { ...write, version: observed.result?.version ?? '' });
    },
    delete: async (caller) => {
      const write = this.#planDelete();
      const call = caller.client.delete(write.key, caller.options);
      const observed = await caller.observe('delete', call);
      this.#record(observed, { ...write, version: observed.result?.version ?? '' });
    },
    deleteIfPresent: (caller) => {
      const write = this.#planDelete();
      const call = caller.client.delete(write.key, { ...caller.options, ifPresent: true });
      return this.#recordConditional(caller, write, call);
    },
    create: (caller) => {
      const { write, value } = this.#planPut();
      const call = caller.client.put(write.key, value, { ...caller.options, ifAbsent: true });
      return this.#recordConditional(caller, { ...write, replaced: { text: undefined } }, call);
    },
    compareAndSet: (caller) => this.#compareAndSet(caller),
    putMany: async (caller) => {
      const puts = keys.map((key) => this.#planPut(key));
      const entries = puts.map(({ write, value }) => [write.key, value] as const);
      const call = caller.client.putMany(entries, caller.options);
      const writes = puts.map(({ write }) => write);
      this.#recordBulk(await caller.observe('putMany', call), writes);
    },
    deleteMany: async (caller) => {
      const call = caller.client.deleteMany(keys, caller.options);
      const writes = keys.map((key) => this.#planDelete(key));
      this.#recordBulk(await caller.observe('deleteMany', call), writes);
    },
  };

  finalReads(): readonly Operation[] {
    return keys.map((key) => (caller) => this.#get(caller, key));
  }

  problems(): readonly string[] {
    return [
      ...this.#altered,
      ...problemsOf(this.#calls),
      ...this.#calls.flatMap((call) => (call.kind === 'put' ? this.#checkStoredPut(call) : [])),
      ...keys.flatMap((key) => this.#checkStoredDeletes(key)),
    ];
  }

  /** A resent put is a new request to the coordinator, so only its value identifies it. */
  #checkStoredPut(call: Call): string[] {
    const { key, text = '', outcome, replaced } = call;
    const value = this.#values.get(text);
    const bytes = encodeText(typeof value === 'string' ? value : jsonOf(value));
    const { length } = this.#context.stored.versionsOf(encodeText(key), bytes);
    // A later write can overtake the commit of a conditional one.
    const min = outcome === 'ok' && replaced === undefined ? 1 : 0;
    const max = outcome === 'failed' ? 0 : 1;
    if (length >= min && length <= max) return [];
    return [`key ${key}: ${describeCall(call)} is stored under ${length} versions`];
  }

  #checkStoredDeletes(key: string): string[] {
    const { length } = this.#context.stored.versionsOf(encodeText(key), undefined);
    const possible = this.#calls.filter(
      (call) => call.key === key && call.kind === 'delete' && call.outcome !== 'failed',
    );
    if (length <= possible.length) return [];
    return [`key ${key}: ${possible.length} deletes have stored ${length} tombstones`];
  }

  async #get(caller: Caller, key: string): Promise<Call | undefined> {
    const observed = await caller.observe('get', caller.client.getEntry(key, caller.options));
    return observed.result && this.#record(observed, this.#readOf(key, observed.result));
  }

  /** Reads a key, and then creates, replaces or deletes what it found. */
  async #compareAndSet(caller: Caller): Promise<void> {
    const { client, options } = caller;
    const { random } = this.#context;
    const read = await this.#get(caller, random.pick(keys));
    if (read === undefined) return;
    const { key, text, version: ifVersion } = read;
    const replaced = { text };
    if (text !== undefined && random.fraction() < 0.25) {
      const call = client.delete(key, { ...options, ifVersion });
      return this.#recordConditional(caller, { ...this.#planDelete(key), replaced }, call);
    }
    const { write, value } = this.#planPut(key);
    const condition = text === undefined ? ({ ifAbsent: true } as const) : { ifVersion };
    const call = client.put(key, value, { ...options, ...condition });
    return this.#recordConditional(caller, { ...write, replaced }, call);
  }

  #planPut(key = this.#context.random.pick(keys)): { write: Write; value: Value } {
    const { random, padding } = this.#context;
    const id = String(++this.#lastId);
    // Odd, so that a double would round it.
    const long = this.#lastId % 2 === 0 && { long: 2n ** 62n + BigInt(this.#lastId + 1) };
    const value =
      random.fraction() < 0.3
        ? `${id} ${padding('text')}`
        : { id, padding: padding('json'), ...long };
    this.#values.set(id, value);
    return { write: { key, kind: 'put', text: id }, value };
  }

  #planDelete(key = this.#context.random.pick(keys)): Write {
    return { key, kind: 'delete', text: undefined };
  }

  async #recordConditional(
    caller: Caller,
    write: Write,
    call: Promise<WriteOutcome<unknown>>,
  ): Promise<void> {
    const observed = await caller.observe(`conditional ${write.kind}`, call);
    const { version = '', current } = observed.result ?? {};
    if (current === undefined) this.#record(observed, { ...write, version });
    else {
      // A failed condition is a get, and a write that must never take effect.
      this.#record(observed, this.#readOf(write.key, current));
      this.#record({ ...observed, outcome: 'failed' }, { ...write, version });
    }
  }

  #recordBulk(observed: Observed<number>, writes: readonly Write[]): void {
    const { error } = observed;
    for (const [index, write] of writes.entries()) {
      const isPartial = error instanceof BulkWriteError && error.mayHaveApplied;
      const outcome = isPartial ? outcomeIn(error, write.key, index) : observed.outcome;
      this.#record({ ...observed, outcome }, { ...write, version: '' });
    }
  }

  #record(
    { client, startMs, endMs, outcome }: Pick<Call, 'client' | 'startMs' | 'endMs' | 'outcome'>,
    access: Write & Pick<Call, 'version'>,
  ): Call {
    const call: Call = { client, startMs, endMs, outcome, level: 'QUORUM', ...access };
    this.#calls.push(call);
    return call;
  }

  /** Also checks that the whole value is the one that was written. */
  #readOf(key: string, entry: Entry): Write & Pick<Call, 'version'> {
    const value = entry.value as Value | undefined;
    const text = typeof value === 'string' ? value.split(' ', 1)[0] : value?.id;
    if (value !== undefined && !isDeepStrictEqual(value, this.#values.get(text ?? '')))
      this.#altered.push(`key ${key}: value ${text} is not read as it was written`);
    return { key, kind: 'get', text, version: entry.version };
  }
}

async function firstOf<Item>(items: AsyncIterable<Item>): Promise<Item | undefined> {
  for await (const item of items) return item;
  return undefined;
}

function jsonOf(value: Exclude<Value, string> | undefined): string {
  const { long, ...rest } = value ?? {};
  const text = JSON.stringify(rest);
  return long === undefined ? text : `${text.slice(0, -1)},"long":${long}}`;
}

/** What a bulk write's error says about the item at `index`. */
function outcomeIn(
  { written, failures }: BulkWriteError,
  key: string,
  index: number,
): Call['outcome'] {
  if (index >= written + failures.length) return 'failed';
  const failure = failures.find((each) => each.key === key);
  if (failure === undefined) return 'ok';
  return failure.error.mayHaveApplied ? 'uncertain' : 'failed';
}
