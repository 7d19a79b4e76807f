/**
 * Verifies that an adapter's client is an unchanged `QuorateClient`.
 *
 * Adapters merge the waiting writes of a key and share one caller's result with others. An override that
 * chooses the key per request, as for a tenant, would then store one caller's value for another. Bypassing
 * the override would drop its mapping, so adapters refuse the client.
 */
import { QuorateError } from '../../base/quorate-error.ts';
import { type ClientRecord, clientRegistry } from '../client-registry.ts';
import type { Codec } from '../keys/codec.ts';
import type { KeyView, ViewOptions } from '../keys/key-view.ts';
import type { QuorateClient } from '../quorate-client.ts';

/**
 * An unchanged `QuorateClient`; adapters refuse any other object at runtime. The type is structural, so that
 * it also fits a client that is declared by another copy of this library.
 */
export interface RealClient extends Omit<QuorateClient, 'view' | 'watch' | 'mirror'> {
  watch: KeyView<unknown>['watch'];
  view<T>(codec: Codec<T>, options?: ViewOptions): KeyView<T>;
}

/** Methods can be replaced at any time, so adapters call this before each use. @throws QuorateError */
export function checkClient(client: RealClient): ClientRecord {
  const record = clientRegistry.get(client);
  if (record === undefined) throw refusal('this is another object, or from an older release');
  const name = record.replacedMember();
  if (name === undefined) return record;
  throw refusal(name === 'constructor' ? 'this is a subclass' : `its ${name}() was replaced`);
}

function refusal(cause: string): QuorateError {
  const message = `an adapter needs an unchanged QuorateClient, but ${cause}: create a store with its own prefix for each tenant, observe calls with the quorate:call:* tracing events, and test with quorate/testing`;
  return new QuorateError('CONFIGURATION', { mayHaveApplied: false }, message);
}
