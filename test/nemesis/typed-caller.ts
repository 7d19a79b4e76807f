import type { ConnectOptions } from '../../src/client/keys/key-view.ts';
import { QuorateClient } from '../../src/client/quorate-client.ts';
import { type Caller, storedValueOf, type Told, textOf, type Wish } from './caller.ts';
import { type Entry, executeWish, type KeyCalls } from './execute-wish.ts';

/** Generous, because a new client competes with the load for CPU. */
const connectTimeoutMs = 30_000;

/** Sends requests through the published client, which handles discovery and retries. */
export class TypedCaller implements Caller {
  readonly kind: string;
  readonly #clients: readonly QuorateClient[];
  readonly #keyCalls: readonly KeyCalls[];
  #calls = 0;

  private constructor(clients: readonly QuorateClient[], isPipelining: boolean) {
    this.kind = isPipelining ? 'pipelined client' : 'unary client';
    this.#clients = clients;
    this.#keyCalls = clients.map(keyCallsOf);
  }

  /**
   * @param addresses seed nodes, as `host:port`.
   * @param count the number of clients, used round-robin. Each discovers the nodes independently.
   */
  static async connect(
    addresses: readonly string[],
    options: ConnectOptions,
    count = 1,
  ): Promise<TypedCaller> {
    const connect = () =>
      QuorateClient.connect(`quorate://${addresses.join()}`, { connectTimeoutMs, ...options });
    const clients = await Promise.all(Array.from({ length: count }, connect));
    return new TypedCaller(clients, options.pipelining ?? true);
  }

  call(wish: Wish): Promise<Told> {
    const calls = this.#keyCalls[this.#calls++ % this.#keyCalls.length];
    if (calls === undefined) throw new Error('there is no client');
    return executeWish(calls, wish);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
  }
}

function keyCallsOf(client: QuorateClient): KeyCalls {
  return {
    get: async ({ key, level }) => entryOf(await client.getEntry(key, { consistency: level })),
    put: async (wish, expected) => {
      const { key, level: consistency } = wish;
      const value = storedValueOf(wish);
      if (expected === undefined) {
        return { applied: true, version: (await client.put(key, value, { consistency })).version };
      }
      const condition =
        expected.text === undefined
          ? ({ ifAbsent: true } as const)
          : { ifVersion: expected.version };
      const result = await client.put(key, value, { consistency, ...condition });
      return result.applied ? result : { applied: false, current: entryOf(result.current) };
    },
    delete: async ({ key, level }) => (await client.delete(key, { consistency: level })).version,
    increment: async ({ key, step, level }) =>
      entryOf(await client.increment(key, step, { consistency: level })),
    update: async ({ key, level }, change) => {
      const replace = (value: unknown) => storedValueOf(change(textOf(value)));
      return (await client.update(key, replace, { consistency: level })).version;
    },
  };
}

function entryOf({ value, version }: { readonly value: unknown; readonly version: string }): Entry {
  return { text: textOf(value), version };
}
