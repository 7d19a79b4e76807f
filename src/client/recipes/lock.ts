import { QuorateError } from '../../base/quorate-error.ts';
import { lockTtlMsDefault } from '../../locks/grant.ts';
import { waitersSuffix } from '../../model/queue-state.ts';
import { type HeldLock, Lease } from './lease.ts';
import type { LimitedContext } from './recipe-limiter.ts';

/** Options of `QuorateClient.lock` and `tryLock`. */
export interface LockOptions {
  /**
   * How long the lock outlives a crashed holder. The default is 30,000, the minimum 2,000. The
   * callback may run longer, because the lock is renewed automatically.
   */
  readonly ttlMs?: number | undefined;
  /**
   * Aborting cancels the wait for the lock, which rejects with CANCELLED. The error has
   * `details.lastFailure` if the cluster was unavailable. The signal has no effect once the callback has started.
   */
  readonly signal?: AbortSignal | undefined;
  /** Identifies the holder to operators. At most 256 bytes. Defaults to `hostname:pid`. */
  readonly label?: string | undefined;
}

/** The callback that runs while a lock is held. */
export type LockWork<T> = (lock: HeldLock) => Promise<T> | T;

/** How long to retry while the cluster is unavailable. */
const retryForMs = 10_000;

/** Implements `QuorateClient.lock`. */
export async function lock<T>(
  context: LimitedContext,
  name: string,
  { ttlMs = lockTtlMsDefault, signal, label }: LockOptions,
  work: LockWork<T>,
): Promise<T> {
  const options = { ttlMs, signal, label, retryForMs, isFair: true };
  const lease = await Lease.acquire(context, lockKey(name), options);
  return lease.hold(work);
}

/** The key of a lock. @throws QuorateError INVALID_ARGUMENT if that key holds another lock's queue. */
export function lockKey(name: string): string {
  if (!name.endsWith(waitersSuffix)) return `lock:${name}`;
  throw QuorateError.invalid(
    'name',
    `name ends with ${waitersSuffix}, which is reserved for lock queues`,
  );
}
