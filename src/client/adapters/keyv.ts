/** Entry point of `quorate/keyv`: a store for Keyv. */
import type { AnyValue } from '../keys/codec.ts';
import type { UntypedValue } from '../keys/deprecated.ts';
import { warnOfIgnoredOptions } from './ignored-options.ts';
import { type KeyvClient, KeyvEntries } from './keyv-entries.ts';

/**
 * Creates a store for one Keyv instance. Keys may have up to 1,024 bytes, namespace included.
 *
 *     const cache = new Keyv({ store: keyvStore(client), namespace: 'cache' });
 */
export function keyvStore(client: KeyvClient) {
  // biome-ignore lint/complexity/noArguments: the signature must not offer options
  warnOfIgnoredOptions('keyvStore()', arguments[1], [], 'pass options to Keyv');
  const entries = new KeyvEntries(client);
  const { namespaces } = entries;
  // Keyv's adapter type lets each caller choose the type of a result, which `unknown` does not satisfy.
  const store = {
    get namespace(): string | undefined {
      return namespaces.current;
    },
    set namespace(namespace: string | undefined) {
      namespaces.current = namespace;
    },
    // Keyv iterates only over stores with a name that it knows.
    opts: { dialect: 'etcd', url: '' },
    /** The store emits no events, but each Keyv instance subscribes once, which reveals sharing. */
    on: (..._subscription: unknown[]): UntypedValue => {
      namespaces.addInstance();
      return store;
    },
    get: (key: string): Promise<UntypedValue> => entries.get(key),
    getMany: (keys: string[]): Promise<UntypedValue[]> => entries.getMany(keys),
    has: async (key: string): Promise<boolean> => (await entries.get(key)) !== undefined,
    set: async (key: string, value: AnyValue, ttlMs?: number): Promise<boolean> => {
      await entries.set(key, value, ttlMs);
      return true;
    },
    delete: (key: string): Promise<boolean> => entries.delete(key),
    deleteMany: (keys: string[]): Promise<boolean> => entries.deleteMany(keys),
    clear: (): Promise<void> => entries.clear(),
    iterator: (namespace?: string): AsyncGenerator<[string, UntypedValue], void> =>
      entries.iterate(namespace),
  };
  return store;
}
