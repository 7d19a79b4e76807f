import { QuorateError } from '../../base/quorate-error.ts';
import { lockTtlMsDefault } from '../../locks/grant.ts';
import { Lease } from './lease.ts';
import { type LockOptions, type LockWork, lockKey } from './lock.ts';
import type { LimitedContext } from './recipe-limiter.ts';
import type { Run } from './run-once.ts';

/** Ends the wait when the lock is found held. `Lease.acquire` passes on only this code unchanged. */
const held = new QuorateError('CANCELLED');
const once = {
  retryForMs: 0,
  isFair: true,
  triesOnce: true,
  skipsIfHeld: true,
  onHeld: () => held,
};

/**
 * Implements `QuorateClient.tryLock`. It does not overtake waiters, and can take up to 2.5 s to skip a
 * waiter that has crashed.
 */
export async function tryLock<T>(
  context: LimitedContext,
  name: string,
  { ttlMs = lockTtlMsDefault, signal, label }: LockOptions,
  work: LockWork<T>,
): Promise<Run<T>> {
  const options = { ttlMs, signal, label, ...once };
  // A copy of the context gets its own contender. A shared one could report a read that preceded this call.
  const ownContext = { ...context };
  const lease = await Lease.acquire(ownContext, lockKey(name), options).catch((thrown: unknown) => {
    if (thrown !== held) throw thrown;
  });
  return lease ? { ran: true, value: await lease.hold(work) } : { ran: false };
}
