import { withLastFailure } from '../base/last-failure.ts';
import { cancelled } from '../runtime/cancelled.ts';
import { abortWith, onAbort } from '../runtime/on-abort.ts';
import type { RecipeContext } from './context.ts';
import type { Grant } from './grant.ts';
import { LockContender } from './lock-contender.ts';
import type { WaitOptions } from './lock-waiters.ts';

/** How to wait for a key that only one process may hold. */
export interface AcquireOptions extends WaitOptions {
  /** Ends the wait with CANCELLED. */
  readonly signal: AbortSignal | undefined;
  /** Whether waiters of different clients are served in arrival order. */
  readonly isFair: boolean;
}

/**
 * Waits until a key is free and takes a lease on it, which the caller must renew. Cancellation takes
 * effect at once; a lease that is granted afterwards is released in the background.
 *
 * @throws QuorateError CANCELLED, or the error of a cluster that does not respond.
 */
export function acquire(
  context: RecipeContext,
  key: string,
  options: AcquireOptions,
): Promise<Grant> {
  const ending = new AbortController();
  const stopListening = abortWith(ending, [context.openWork.signal, options.signal]);
  return new Promise<Grant>((resolve, reject) => {
    if (ending.signal.aborted) throw cancelled(ending.signal);
    const contender = LockContender.of(context, key, options.isFair);
    const waiter = { arrivedAtMs: context.clock.monotonicMs(), resolve, reject, ...options };
    onAbort(ending.signal, () => {
      contender.remove(waiter);
      reject(withLastFailure(cancelled(ending.signal), contender.problem));
    });
    contender.add(waiter);
  }).finally(stopListening);
}
