import { QuorateError } from '../../src/base/quorate-error.ts';
import { ClientKeyView } from '../../src/client/keys/client-key-view.ts';
import { text } from '../../src/client/keys/codec.ts';
import { increment } from '../../src/client/keys/increment.ts';
import type { KeyView } from '../../src/client/keys/key-view.ts';
import { Calls } from '../../src/client/routing/calls.ts';
import type { Credentials } from '../../src/client/transport/credentials.ts';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import { SystemClock } from '../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../src/runtime/system-random.ts';
import { type Caller, outcomeOf, type Told, type Wish, wordsOf } from './caller.ts';

export interface TypedCallerOptions {
  /** The number of clients, used round-robin. Each discovers the nodes independently. */
  readonly clients: number;
  readonly timeoutMs: number;
  readonly credentials: Credentials;
}

interface Client {
  readonly calls: Calls;
  readonly view: KeyView<string>;
}

/** Sends requests through the published client, which handles discovery and retries. */
export class TypedCaller implements Caller {
  readonly #clients: readonly Client[];
  readonly #timeoutMs: number;
  #calls = 0;

  private constructor(clients: readonly Calls[], timeoutMs: number) {
    const init = { codec: text, prefix: '', consistency: 'QUORUM', timeoutMs } as const;
    this.#timeoutMs = timeoutMs;
    this.#clients = clients.map((calls) => ({ calls, view: new ClientKeyView(calls, init) }));
  }

  /** @param addresses seed nodes, as `host:port`. */
  static async connect(
    addresses: readonly string[],
    { clients, timeoutMs, credentials }: TypedCallerOptions,
  ): Promise<TypedCaller> {
    const create = () =>
      new Calls(
        {
          clock: new SystemClock(),
          random: new SystemRandom(),
          seeds: { list: async () => addresses.map((address) => ({ address })) },
          open: (address) => new NodeClient(address, { ...credentials, timeoutMs }),
        },
        { coordinator: undefined, isPipelining: true, isHedging: true },
      );
    const all = Array.from({ length: clients }, create);
    await Promise.all(all.map((calls) => calls.connect(timeoutMs)));
    return new TypedCaller(all, timeoutMs);
  }

  async call(wish: Wish): Promise<Told> {
    const client = this.#clients[this.#calls++ % this.#clients.length];
    if (client === undefined) throw new Error('there is no client');
    const startMs = performance.now();
    try {
      return { outcome: 'ok', startMs, ...(await this.#send(wish, client)), errors: [] };
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      return { outcome: outcomeOf(error, wish), startMs, errors: [wordsOf(error)] };
    }
  }

  async #send(wish: Wish, { calls, view }: Client): Promise<Partial<Told>> {
    const { kind, key, text, level: consistency, isConditional } = wish;
    const options = { consistency };
    if (kind === 'add') {
      const defaults = { consistency, timeoutMs: this.#timeoutMs };
      const { value, version } = await increment(calls, defaults, key, 1, {});
      return { text: `${value}`, version };
    }
    if (isConditional === true) return replace(wish, view);
    if (kind === 'put') return { version: (await view.put(key, text, options)).version };
    if (kind === 'delete') return { version: (await view.delete(key, options)).version };
    const { value, version } = await view.getEntry(key, options);
    return { text: value, version };
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map(({ calls }) => calls.close()));
  }
}

/** Reads a key and then replaces it with a compare-and-set. */
async function replace(
  { key, text, level: consistency }: Wish,
  view: KeyView<string>,
): Promise<Partial<Told>> {
  const read = await view.getEntry(key, { consistency });
  const condition =
    read.value === undefined ? ({ ifAbsent: true } as const) : { ifVersion: read.version };
  const result = await view.put(key, text, { consistency, ...condition });
  if (result.applied) return { version: result.version, replaced: { text: read.value } };
  const { value, version } = result.current;
  return { text: value, version, isUnmet: true };
}
