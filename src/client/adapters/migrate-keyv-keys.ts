import { Execution } from '../../base/execution.ts';
import { keyBytesMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { AnyValue } from '../keys/codec.ts';
import type { QuorateClient } from '../quorate-client.ts';
import { keyvLayout } from './keyv-namespaces.ts';

/**
 * Copies entries that the 0.1.0 adapter stored without a prefix to the current layout, with their expiry
 * times. Run it once, before the new adapter serves. It overwrites and deletes nothing, and copies
 * nothing if the namespace has been cleared since 0.2.0.
 *
 * @param keys the raw keys that belong to the cache.
 * @param namespace the `namespace` of the store after Keyv has received it; omit it if there is none.
 * @returns the number of copied entries.
 */
export async function migrateKeyvKeys(
  client: Pick<QuorateClient, 'get' | 'getEntry' | 'put'>,
  keys: readonly string[],
  namespace?: string,
): Promise<number> {
  if (!Array.isArray(keys) || keys.some((key) => typeof key !== 'string'))
    throw QuorateError.invalid('keys', 'keys must be an array of strings');
  if (typeof (namespace ?? '') !== 'string')
    throw QuorateError.invalid('namespace', 'namespace must be a string');
  const { prefix, unprefixed, clearedKey } = keyvLayout(namespace);
  const consistency = 'QUORUM';
  if ((await client.get(clearedKey, { consistency })) !== undefined) return 0;
  return Execution.of(async (execution) => {
    let copied = 0;
    for (const key of keys) {
      const target = unprefixed + key;
      // The adapter still reads these keys in place.
      if ((namespace && key.startsWith(prefix)) || Buffer.byteLength(target) > keyBytesMax)
        continue;
      const { value, expireTimeMs } = await client.getEntry<AnyValue>(key, { consistency });
      if (value === undefined) continue;
      const copy = () => client.put(target, value, { ifAbsent: true, expireTimeMs, consistency });
      if ((await execution.run(copy, ({ applied }) => applied)).applied) copied++;
    }
    return copied;
  });
}
