import { QuorateClient } from '../../src/client/index.ts';
import type { RunScope } from '../support/run-scope.ts';
import type { Cluster } from '../support/servers/cluster.ts';

interface Load {
  readonly writers: number;
  readonly keys: number;
  readonly value: string;
}

/**
 * Starts callers that overwrite random keys `key:N` as fast as they can.
 *
 * @returns a function that stops them, and resolves with the duration of the slowest put in milliseconds.
 */
export async function overwriteKeys(
  { clock, random, defer }: RunScope,
  cluster: Cluster,
  { writers, keys, value }: Load,
): Promise<() => Promise<number>> {
  const client = await QuorateClient.connect(`quorate://${cluster.addresses.join()}`);
  defer(() => client.close());
  let isRunning = true;
  let slowestMs = 0;
  const write = async (): Promise<void> => {
    while (isRunning) {
      const startMs = clock.monotonicMs();
      await client.put(`key:${Math.floor(random.fraction() * keys)}`, value);
      slowestMs = Math.max(slowestMs, clock.monotonicMs() - startMs);
    }
  };
  const done = Promise.allSettled(Array.from({ length: writers }, write));
  return async () => {
    isRunning = false;
    for (const result of await done) if (result.status === 'rejected') throw result.reason;
    return slowestMs;
  };
}
