/**
 * Lets a signal end the first write of a recipe without leaving a key that has no owner.
 *
 * A write that is still queued is withdrawn. One that was sent may yet create the key, so it continues
 * in the background and is undone, while the caller learns at once that it may have been applied.
 */
import { withOutcome } from '../../base/execution.ts';
import { withLastFailure } from '../../base/last-failure.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { cleanUp } from '../../locks/clean-up.ts';
import { type CreateOptions, type Creation, create } from '../../locks/create.ts';
import { cancelled } from '../../runtime/cancelled.ts';
import { onAbort } from '../../runtime/on-abort.ts';
import type { LimitedContext } from './recipe-limiter.ts';

/**
 * @param starting must reject without further I/O if `signal` is aborted before it has sent a write.
 * @param undo receives a result that arrives after the abort. It must not reject.
 * @throws QuorateError CANCELLED, or the error of `starting`.
 */
export function abortableStart<T>(
  { clock, openWork, problem }: LimitedContext,
  signal: AbortSignal | undefined,
  starting: Promise<T>,
  undo: (result: T) => Promise<void>,
): Promise<T> {
  if (signal === undefined) return starting;
  const startMs = clock.monotonicMs();
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const fail = (thrown: unknown): void => {
    stopListening();
    const isAbort = signal.aborted && thrown instanceof QuorateError && thrown.code === 'CANCELLED';
    reject(isAbort ? withLastFailure(thrown, problem?.(startMs)) : thrown);
  };
  const abandon = (): void => fail(withOutcome(cancelled(signal), true));
  // The delay lets a withdrawn write report first that it was not applied.
  const stopListening = onAbort(signal, () => clock.schedule(0, abandon));
  const onResult = async (result: T): Promise<void> => {
    stopListening();
    if (!signal.aborted) return resolve(result);
    abandon();
    await undo(result);
  };
  void openWork.add(starting.then(onResult, fail));
  return promise;
}

/** Runs {@link create} once the limiter admits it, and deletes a key that it creates after an abort. */
export function abortableCreate(
  context: LimitedContext,
  key: string,
  options: CreateOptions,
): Promise<Creation> {
  const { keys, limiter } = context;
  const { signal, ttlMs } = options;
  const creating = limiter.admit(() => create(context, key, options), signal);
  return abortableStart(context, signal, creating, async (creation) => {
    if (!creation.isCreated) return;
    const remove = () => limiter.release(() => keys.delete(key, { ifVersion: creation.version }));
    await remove().catch(() => cleanUp(context, ttlMs, remove));
  });
}
