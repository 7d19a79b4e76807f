import { afterEffect, Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { type AnyValue, text } from '../keys/codec.ts';
import { mapInBatches } from '../keys/many-keys.ts';
import type { QuorateClient } from '../quorate-client.ts';
import { KeyvNamespaces, keyvLayout } from './keyv-namespaces.ts';
import { configuredTtlOf } from './lifetime.ts';
import type { WithView } from './prefix-view.ts';

/** The client methods that a Keyv store calls. */
export type KeyvClient = Pick<QuorateClient, 'get' | 'getMany' | 'put' | 'delete' | 'list'> &
  WithView;

/**
 * The entries of a Keyv store. Earlier releases stored a key that lacks its namespace as it is.
 * Such a legacy key stays readable until it is set or deleted, or the namespace is cleared. It also
 * stays in use where the prefixed key would be too long or is not permitted.
 */
export class KeyvEntries {
  readonly namespaces = new KeyvNamespaces();
  readonly #client: KeyvClient;
  #hasUnprefixedKeys = false;

  constructor(client: KeyvClient) {
    this.#client = client;
  }

  async get(key: string): Promise<unknown> {
    if (this.namespaces.isPrefixed(key)) return this.#client.get(key);
    const own = await unlessUnusable(
      this.#client.getMany([this.#prefixed(key), this.#layout.clearedKey]),
    );
    if (own === undefined) return this.#client.get(key);
    const [value, cleared] = own;
    return value !== undefined || cleared !== undefined
      ? value
      : unlessUnusable(this.#client.get(key));
  }

  getMany(keys: string[]): Promise<unknown[]> {
    if (keys.every((key) => this.namespaces.isPrefixed(key))) return this.#client.getMany(keys);
    return mapInBatches(keys, (key) => this.get(key));
  }

  async set(key: string, value: AnyValue, lifetimeMs: number | undefined): Promise<void> {
    const ttlMs = Number(lifetimeMs) === 0 ? undefined : configuredTtlOf("Keyv's ttl", lifetimeMs);
    const put = (stored: string): Promise<unknown> => this.#client.put(stored, value, { ttlMs });
    if (ttlMs === 0) await this.delete(key);
    else if (this.namespaces.isPrefixed(key)) await put(key);
    else if ((await unlessUnusable(put(this.#prefixed(key)))) === undefined) await put(key);
    // The legacy value would reappear when the new one expires.
    else await afterEffect(unlessUnusable(this.#remove(key)));
  }

  async delete(key: string): Promise<boolean> {
    if (this.namespaces.isPrefixed(key)) return this.#remove(key);
    const wasPresent = await unlessUnusable(this.#remove(this.#prefixed(key)));
    if (wasPresent === undefined) return this.#remove(key);
    const legacy = unlessUnusable(this.#remove(key));
    return (await (wasPresent ? afterEffect(legacy) : legacy)) || wasPresent;
  }

  /** @returns whether every key was present, as with Keyv's own store. */
  deleteMany(keys: string[]): Promise<boolean> {
    return Execution.of(async (execution) => {
      const deleteOne = (key: string) => execution.run(() => this.delete(key), Boolean);
      return (await mapInBatches(keys, deleteOne)).every(Boolean);
    });
  }

  async clear(): Promise<void> {
    this.namespaces.requireSingle();
    const { prefix, clearedKey } = this.#layout;
    const hidesLegacyKeys = this.#hasUnprefixedKeys || (await this.#client.get(clearedKey));
    await this.#client.view(text, { prefix }).clear();
    if (hidesLegacyKeys) await afterEffect(this.#client.put(clearedKey, true));
  }

  async *iterate(namespace: string | undefined): AsyncGenerator<[string, unknown], void> {
    const { prefix, unprefixed, clearedKey } = keyvLayout(namespace);
    for await (const { key, value } of this.#client.list({ prefix })) {
      if (key === clearedKey) continue;
      yield [key.startsWith(unprefixed) ? key.slice(unprefixed.length) : key, value];
    }
  }

  get #layout(): ReturnType<typeof keyvLayout> {
    return keyvLayout(this.namespaces.current);
  }

  #prefixed(key: string): string {
    this.#hasUnprefixedKeys = true;
    return this.#layout.unprefixed + key;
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
