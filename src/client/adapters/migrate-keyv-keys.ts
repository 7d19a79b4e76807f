import { Execution } from '../../base/execution.ts';
import { keyBytesMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { checkOptions, signalOptions } from '../keys/checked-arguments.ts';
import type { AnyValue } from '../keys/codec.ts';
import type { CallOptions } from '../keys/key-view.ts';
import { keyvLayout } from './keyv-namespaces.ts';
import { checkClient, type RealClient } from './real-client.ts';

/**
 * Copies entries that the 0.1.0 adapter stored without a prefix to the current layout, with their expiry
 * times. Run it once, before the new adapter serves. It overwrites and deletes nothing.
 *
 * @param keys the raw keys that belong to the cache, as Quorate lists them.
 * @param namespace the namespace of Keyv 5. Omit it for Keyv 6, or if the cache has none.
 * @returns the number of copied entries.
 * @throws QuorateError CONFIGURATION if a `clear` has marked the namespace's raw keys as removed.
 */
export async function migrateKeyvKeys(
  client: RealClient,
  keys: readonly string[],
  namespace?: string,
  options: Pick<CallOptions, 'signal'> = {},
): Promise<number> {
  checkClient(client);
  if (!Array.isArray(keys) || keys.some((key) => typeof key !== 'string'))
    throw QuorateError.invalid('keys', 'keys must be an array of strings');
  if (typeof (namespace ?? '') !== 'string')
    throw QuorateError.invalid('namespace', 'namespace must be a string');
  const { prefix, unprefixed, clearedKey } = keyvLayout(namespace);
  const { signal } = checkOptions(options, signalOptions);
  const call = { consistency: 'QUORUM', signal } as const;
  if ((await client.get(clearedKey, call)) !== undefined) {
    const message = `migrateKeyvKeys() copied nothing, because a cache under ${JSON.stringify(prefix)} has been cleared: if the entries are still valid, delete the key ${JSON.stringify(clearedKey)} and run it again`;
    throw new QuorateError('CONFIGURATION', { mayHaveApplied: false }, message);
  }
  return Execution.of(async (execution) => {
    let copied = 0;
    for (const key of keys) {
      const target = unprefixed + key;
      // The adapter still reads these keys in place.
      if ((namespace && key.startsWith(prefix)) || Buffer.byteLength(target) > keyBytesMax)
        continue;
      const { value, expireTimeMs } = await client.getEntry<AnyValue>(key, call);
      if (value === undefined) continue;
      checkClient(client);
      const copy = () => client.put(target, value, { ifAbsent: true, expireTimeMs, ...call });
      if ((await execution.run(copy, ({ applied }) => applied)).applied) copied++;
    }
    return copied;
  });
}
