/**
 * Lets a closing client wait for the writes that adapters have accepted, but may not have sent yet.
 *
 * An adapter may hold a wrapper of the client, so it cannot tell the client about them. Instead, one map
 * holds the writes of all adapters in the process. A closing client waits for its own writes and for those
 * of all wrappers. It stops waiting once it stays idle, because the writes then evidently do not need it.
 */
import { timeoutMsMax } from '../base/limits.ts';
import { sleep } from '../runtime/clock.ts';
import type { Calls } from './routing/calls.ts';

/** An adapter and its client may come from different bundles of this library. */
const globalName = Symbol.for('quorate.acceptedWrites');

const shared = Reflect.get(globalThis, globalName) ?? { clients: new WeakSet(), writes: new Map() };
Reflect.defineProperty(globalThis, globalName, { value: shared, configurable: true });

/** Every `QuorateClient`. Anything else that an adapter receives is a wrapper or a fake. */
export const knownClients: WeakSet<object> = shared.clients;
/** A ticket for each unsettled write, and its client. If the client is wrapped, the owner is not in `knownClients`. */
export const acceptedWrites: Map<object, object> = shared.writes;

const pollMs = 5;
/** Allows for a wrapper that does asynchronous work between calls. */
const idleMsMax = 100;

/** Waits for the unsettled writes that may need this client; `undefined` if there are none. */
export function awaitAcceptedWrites(client: object, calls: Calls): Promise<void> | undefined {
  const writes = [...acceptedWrites]
    .filter(([, owner]) => owner === client || !knownClients.has(owner))
    .map(([write]) => write);
  return writes.length === 0 ? undefined : awaitWhileBusy(writes, calls);
}

async function awaitWhileBusy(writes: readonly object[], calls: Calls): Promise<void> {
  const { clock } = calls;
  const endMs = clock.monotonicMs() + timeoutMsMax;
  let idleMs = 0;
  for (const write of writes) {
    while (acceptedWrites.has(write)) {
      if (idleMs >= idleMsMax || clock.monotonicMs() >= endMs) return;
      const { startedCalls } = calls;
      await sleep(clock, pollMs);
      idleMs = calls.isBusy || calls.startedCalls > startedCalls ? 0 : idleMs + pollMs;
    }
  }
}
