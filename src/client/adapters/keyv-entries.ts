import { afterEffect, Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { type AnyValue, text } from '../keys/codec.ts';
import { mapInBatches } from '../keys/many-keys.ts';
import type { QuorateClient } from '../quorate-client.ts';
import { CallOrder } from './call-order.ts';
import { KeyvNamespaces, keyvLayout } from './keyv-namespaces.ts';
import { configuredTtlOf } from './lifetime.ts';
import { orderedSet } from './ordered-set.ts';
import type { WithView } from './prefix-view.ts';

/** The client methods that a Keyv store calls. */
export type KeyvClient = Pick<QuorateClient, 'get' | 'getMany' | 'put' | 'delete' | 'list'> &
  WithView;

/** Where an entry is stored. A queued call keeps its location, even if the namespace changes. */
interface Location {
  readonly key: string;
  /** Set for a key that lacks its namespace. */
  readonly legacy?: { readonly key: string; readonly clearedKey: string };
}

/**
 * The entries of a Keyv store. Earlier releases stored a key that lacks its namespace as it is.
 * Such a legacy key stays readable until it is set or deleted, or the namespace is cleared. It also
 * stays in use where the prefixed key would be too long or is not permitted.
 */
export class KeyvEntries {
  readonly namespaces = new KeyvNamespaces();
  readonly #client: KeyvClient;
  readonly #order: CallOrder;
  #hasUnprefixedKeys = false;

  constructor(client: KeyvClient) {
    this.#client = client;
    this.#order = new CallOrder(client);
  }

  get(key: string): Promise<unknown> {
    const location = this.#locate(key);
    return this.#order.read([location.key], () => this.#get(location));
  }

  getMany(given: string[]): Promise<unknown[]> {
    const locations = given.map((key) => this.#locate(key));
    const keys = locations.map(({ key }) => key);
    return this.#order.read(keys, () =>
      locations.some(({ legacy }) => legacy)
        ? mapInBatches(locations, (location) => this.#get(location))
        : this.#client.getMany(keys),
    );
  }

  set(key: string, value: AnyValue, lifetimeMs: number | undefined): Promise<unknown> {
    const ttlMs = Number(lifetimeMs) === 0 ? undefined : configuredTtlOf("Keyv's ttl", lifetimeMs);
    if (ttlMs === 0) return this.delete(key);
    const location = this.#locate(key);
    const entry = { key: location.key, value };
    return orderedSet(this.#order, entry, (copy) => this.#set(location, copy, ttlMs));
  }

  delete(key: string): Promise<boolean> {
    const location = this.#locate(key);
    return this.#order.write([location.key], () => this.#delete(location), 'delete');
  }

  /** @returns whether every key was present, as with Keyv's own store. */
  deleteMany(given: string[]): Promise<boolean> {
    const locations = given.map((key) => this.#locate(key));
    const deleteAll = async (execution: Execution): Promise<boolean> => {
      const deleteOne = (location: Location) =>
        execution.run(() => this.#delete(location), Boolean);
      return (await mapInBatches(locations, deleteOne)).every(Boolean);
    };
    const keys = locations.map(({ key }) => key);
    return this.#order.write(keys, () => Execution.of(deleteAll));
  }

  async clear(): Promise<void> {
    this.namespaces.requireSingle();
    const { prefix, clearedKey } = keyvLayout(this.namespaces.current);
    await this.#order.write('all', async () => {
      const hidesLegacyKeys = this.#hasUnprefixedKeys || (await this.#client.get(clearedKey));
      await this.#client.view(text, { prefix }).clear();
      if (hidesLegacyKeys) await afterEffect(this.#client.put(clearedKey, true));
    });
  }

  async *iterate(namespace: string | undefined): AsyncGenerator<[string, unknown], void> {
    const { prefix, unprefixed, clearedKey } = keyvLayout(namespace);
    const entries = await this.#order.read('all', async () => this.#client.list({ prefix }));
    for await (const { key, value } of entries) {
      if (key === clearedKey) continue;
      yield [key.startsWith(unprefixed) ? key.slice(unprefixed.length) : key, value];
    }
  }

  #locate(key: string): Location {
    if (this.namespaces.isPrefixed(key)) return { key };
    this.#hasUnprefixedKeys = true;
    const { unprefixed, clearedKey } = keyvLayout(this.namespaces.current);
    return { key: unprefixed + key, legacy: { key, clearedKey } };
  }

  async #get({ key, legacy }: Location): Promise<unknown> {
    if (legacy === undefined) return this.#client.get(key);
    const own = await unlessUnusable(this.#client.getMany([key, legacy.clearedKey]));
    if (own === undefined) return this.#client.get(legacy.key);
    const [value, cleared] = own;
    return value !== undefined || cleared !== undefined
      ? value
      : unlessUnusable(this.#client.get(legacy.key));
  }

  async #set({ key, legacy }: Location, value: AnyValue, ttlMs: number | undefined): Promise<void> {
    const put = (stored: string): Promise<unknown> => this.#client.put(stored, value, { ttlMs });
    if (legacy === undefined) await put(key);
    else if ((await unlessUnusable(put(key))) === undefined) await put(legacy.key);
    // The legacy value would reappear when the new one expires.
    else await afterEffect(unlessUnusable(this.#remove(legacy.key)));
  }

  async #delete({ key, legacy }: Location): Promise<boolean> {
    if (legacy === undefined) return this.#remove(key);
    const wasPresent = await unlessUnusable(this.#remove(key));
    if (wasPresent === undefined) return this.#remove(legacy.key);
    const removal = unlessUnusable(this.#remove(legacy.key));
    return (await (wasPresent ? afterEffect(removal) : removal)) || wasPresent;
  }

  async #remove(key: string): Promise<boolean> {
    return (await this.#client.delete(key, { ifPresent: true, consistency: 'QUORUM' })).applied;
  }
}

/** Resolves to `undefined` if the key is invalid or the user may not access it. */
function unlessUnusable<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error: unknown) => {
    const { code } = QuorateError.from(error);
    if (code === 'INVALID_KEY' || code === 'PERMISSION_DENIED') return undefined;
    throw error;
  });
}
