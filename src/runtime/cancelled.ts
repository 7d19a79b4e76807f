import { QuorateError } from '../base/quorate-error.ts';
import { onAbort } from './on-abort.ts';

/** The error of a call that its signal cancelled before it had any effect. */
export function cancelled(signal: AbortSignal | undefined): QuorateError {
  const cause: unknown = signal?.reason;
  return new QuorateError('CANCELLED', { mayHaveApplied: false }, undefined, { cause });
}

/** Waits for work that continues after an abort. @throws QuorateError CANCELLED, or the work's error. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const cancel = (): void => reject(cancelled(signal));
  if (signal.aborted) cancel();
  work.then(resolve, reject);
  return promise.finally(onAbort(signal, cancel));
}
