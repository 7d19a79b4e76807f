import { acquire } from './acquire.ts';
import type { RecipeContext } from './context.ts';
import type { HeldLock } from './lease.ts';

/** How to wait for a lock, and how long it outlives its process. */
export interface LockOptions {
  /**
   * How long others wait if this process dies; 30,000 by default, 2,000 at least. The work may take
   * longer: the lock is renewed while the process lives.
   */
  readonly ttlMs?: number | undefined;
  /** Ends the wait for the lock with CANCELLED when it is aborted. */
  readonly signal?: AbortSignal | undefined;
}

const ttlMsDefault = 30_000;
/** How long to wait for a cluster that does not answer. */
const patienceMs = 10_000;

/** Waits for a lock, works, and gives it back: `QuorateClient.lock`. */
export async function lock<T>(
  context: RecipeContext,
  name: string,
  { ttlMs = ttlMsDefault, signal }: LockOptions,
  work: (lock: HeldLock) => Promise<T> | T,
): Promise<T> {
  const lease = await acquire(context, `lock:${name}`, { ttlMs, signal, patienceMs, isFair: true });
  return lease.hold(work);
}
