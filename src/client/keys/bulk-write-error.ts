import { QuorateError } from '../../base/quorate-error.ts';
import type { Key } from './key-view.ts';

/** A key that `putMany` or `deleteMany` could not write. */
export interface KeyFailure {
  readonly key: Key;
  /** `mayHaveApplied` tells whether the write of this key may still have taken effect. */
  readonly error: QuorateError;
}

/**
 * The error of a `putMany` or `deleteMany` that did not write every key. Its `code` is that of the
 * first failure. Each of the first `written + failures.length` items of the input was either written
 * or is listed in `failures`.
 */
export class BulkWriteError extends QuorateError {
  /** The number of successful writes. */
  readonly written: number;
  readonly failures: readonly KeyFailure[];
  /**
   * Whether the call stopped before the end of its input. To resume, skip the first
   * `written + failures.length` items. Create a generator again, because the call has closed it.
   */
  readonly isStopped: boolean;

  constructor(
    { written, failures, isStopped }: Pick<BulkWriteError, 'written' | 'failures' | 'isStopped'>,
    cause: unknown,
  ) {
    const first = failures[0]?.error ?? QuorateError.from(cause);
    const mayHaveApplied = written > 0 || failures.some(({ error }) => error.mayHaveApplied);
    const rest = isStopped ? ', and the rest were not tried' : '';
    const message = `${failures.length} writes failed, ${written} succeeded${rest}: ${first.message}`;
    const lastFailure = failures.map(({ error }) => error.details['lastFailure']).find(Boolean);
    super(first.code, { mayHaveApplied, ...(lastFailure && { lastFailure }) }, message, {
      cause: cause ?? first,
    });
    this.written = written;
    this.failures = failures;
    this.isStopped = isStopped;
  }
}
