import { types } from 'node:util';
import { dateAt } from '../../runtime/format-time.ts';
import { type AnyValue, text } from '../keys/codec.ts';
import type { QuorateClient } from '../quorate-client.ts';
import { ttlOf } from './lifetime.ts';
import type { WithView } from './prefix-view.ts';
import { type OnChange, watchStorage } from './unstorage-watch.ts';

/** Entry point of `quorate/unstorage`: a driver for unstorage, as used by Nitro and Nuxt. */

/** Options of one write. */
interface WriteOptions {
  /** Lifetime in seconds; 0 and `null` mean no expiry. */
  readonly ttl?: number | null;
}

/**
 * Creates a driver for unstorage.
 *
 *     const storage = createStorage({ driver: unstorageDriver(client) });
 *
 * @param prefix prepended to every key. Give each independent storage its own prefix.
 */
export function unstorageDriver(
  client: Pick<QuorateClient, 'get' | 'getEntry' | 'getMany' | 'put' | 'delete' | 'watch'> &
    WithView,
  prefix = 'storage:',
) {
  const get = async (key: string) => (await client.get<string>(prefix + key)) ?? null;
  const set = async (key: string, value: AnyValue, { ttl }: WriteOptions = {}) => {
    const ttlMs = ttl ? ttlOf(ttl * 1_000) : undefined;
    if (ttlMs === 0) await client.delete(prefix + key);
    else await client.put(prefix + key, toStorable(value), { ttlMs });
  };
  const under = (base: string) => client.view(text, { prefix: prefix + base });
  return {
    name: 'quorate',
    hasItem: async (key: string) => (await client.get(prefix + key)) !== undefined,
    getItem: get,
    getItemRaw: (key: string): Promise<unknown> => get(key),
    getItems: async (items: { readonly key: string }[]) => {
      const keys = items.map(({ key }) => key);
      const values = await client.getMany<string>(keys.map((key) => prefix + key));
      return keys.map((key, index) => ({ key, value: values[index] ?? null }));
    },
    setItem: set,
    setItemRaw: set,
    removeItem: async (key: string) => {
      await client.delete(prefix + key);
    },
    getMeta: async (key: string) => {
      const { value, writeTimeMs } = await client.getEntry(prefix + key);
      return value === undefined || writeTimeMs === undefined
        ? null
        : { mtime: dateAt(writeTimeMs) };
    },
    getKeys: async (base = '') => {
      const keys: string[] = [];
      for await (const { key } of under(base).list({ keysOnly: true })) keys.push(base + key);
      return keys;
    },
    clear: async (base = '') => {
      await under(base).clear();
    },
    watch: (onChange: OnChange): Promise<() => Promise<void>> =>
      watchStorage(client, prefix, onChange),
  };
}

/** Binary data of any kind is stored as bytes and read back as a Buffer. */
function toStorable(value: AnyValue): AnyValue {
  if (types.isAnyArrayBuffer(value)) return new Uint8Array(value);
  return ArrayBuffer.isView(value)
    ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
    : value;
}
