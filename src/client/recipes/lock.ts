import { acquire } from './acquire.ts';
import type { RecipeContext } from './context.ts';
import type { HeldLock } from './lease.ts';

/** Options of `QuorateClient.lock`. */
export interface LockOptions {
  /**
   * How long the lock outlives a crashed holder. The default is 30,000, the minimum 2,000. The
   * callback may run longer, because the lock is renewed automatically.
   */
  readonly ttlMs?: number | undefined;
  /** Aborting cancels the wait for the lock, which rejects with CANCELLED. */
  readonly signal?: AbortSignal | undefined;
}

const ttlMsDefault = 30_000;
/** How long to retry while the cluster is unavailable. */
const patienceMs = 10_000;

/** Implements `QuorateClient.lock`. */
export async function lock<T>(
  context: RecipeContext,
  name: string,
  { ttlMs = ttlMsDefault, signal }: LockOptions,
  work: (lock: HeldLock) => Promise<T> | T,
): Promise<T> {
  const lease = await acquire(context, `lock:${name}`, { ttlMs, signal, patienceMs, isFair: true });
  return lease.hold(work);
}
