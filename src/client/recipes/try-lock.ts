import { QuorateError } from '../../base/quorate-error.ts';
import { lockTtlMsDefault } from '../../locks/grant.ts';
import { Lease } from './lease.ts';
import type { LockOptions, LockWork } from './lock.ts';
import type { LimitedContext } from './recipe-limiter.ts';
import type { Run } from './run-once.ts';

/** Ends the wait when the lock is found held. */
const held = new QuorateError('CANCELLED');
const once = { retryForMs: 0, isFair: true, readsFirst: true, onHeld: () => held };

/** Implements `QuorateClient.tryLock`. */
export async function tryLock<T>(
  context: LimitedContext,
  name: string,
  { ttlMs = lockTtlMsDefault, signal, label }: LockOptions,
  work: LockWork<T>,
): Promise<Run<T>> {
  const options = { ttlMs, signal, label, ...once };
  // The callers of one context share their reads, but a read that preceded this call may be outdated.
  const ownContext = { ...context };
  const lease = await Lease.acquire(ownContext, `lock:${name}`, options).catch(
    (thrown: unknown) => {
      if (thrown !== held) throw thrown;
    },
  );
  return lease ? { ran: true, value: await lease.hold(work) } : { ran: false };
}
