import { QuorateError } from '../base/quorate-error.ts';

/** The error of a call that its signal cancelled before it had any effect. */
export function cancelled(signal: AbortSignal | undefined): QuorateError {
  const cause: unknown = signal?.reason;
  return new QuorateError('CANCELLED', { mayHaveApplied: false }, undefined, { cause });
}
