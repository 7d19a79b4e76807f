/**
 * Decides whether the error of a call may say "not applied".
 *
 * A call that changes something has two stages. Admission (decoding, authorization, quotas, reads)
 * may refuse it freely. Execution consists of one or more writes, each of which ends as applied, not
 * applied or unknown. Only a write's own result proves that it was not applied. The call as a whole
 * is not applied only if every write that it started has given that proof, whatever a later error
 * claims.
 */
import { QuorateError } from './quorate-error.ts';

/** Tracks the writes of one call. */
export class Execution {
  #openWrites = 0;
  /** Whether a write has ended as applied or unknown. */
  #hasEffect = false;
  #onIdle: (() => void) | undefined;

  /** Whether the call has changed something, or still may. */
  get mayHaveApplied(): boolean {
    return this.#hasEffect || this.#openWrites > 0;
  }

  /**
   * Runs one write. A failure counts as unknown unless its error has `mayHaveApplied: false`.
   *
   * @param isApplied tells whether a result changed something. By default, every result did.
   */
  run<Result>(
    write: () => Promise<Result> | Result,
    isApplied?: (result: Result) => boolean,
  ): Promise<Result> {
    this.#openWrites++;
    let written: Promise<Result>;
    try {
      written = Promise.resolve(write());
    } catch (thrown: unknown) {
      written = Promise.reject(thrown);
    }
    // These callbacks run before the caller's. Returning their promise would delay it by a microtask.
    written.then(
      (result) => this.#endWrite(isApplied?.(result) ?? true),
      (thrown: unknown) => this.#endWrite(!isRefusal(thrown)),
    );
    return written;
  }

  /** Records a write that did not go through {@link run}, and was or may be applied. */
  noteEffect(): void {
    this.#hasEffect = true;
  }

  /** The error to report for the call. It states whether the call may have been applied. */
  errorFor(thrown: unknown): QuorateError {
    const error = QuorateError.from(thrown);
    return withOutcome(error, error.mayHaveApplied || this.mayHaveApplied);
  }

  /**
   * Runs a call that has several steps, and passes its errors through {@link errorFor}. A failed call
   * first waits for its open writes. Errors of other classes state no outcome, and stay as they are.
   */
  static async of<Result>(call: (execution: Execution) => Promise<Result>): Promise<Result> {
    const execution = new Execution();
    try {
      return await call(execution);
    } catch (thrown: unknown) {
      await execution.#idle();
      throw thrown instanceof QuorateError ? execution.errorFor(thrown) : thrown;
    }
  }

  #idle(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#openWrites === 0) resolve();
      else this.#onIdle = resolve;
    });
  }

  #endWrite(hasEffect: boolean): void {
    this.#hasEffect ||= hasEffect;
    if (--this.#openWrites === 0) this.#onIdle?.();
  }
}

/** Awaits a step of a call that has already changed something, so no error of it may deny that. */
export function afterEffect<Result>(step: Promise<Result>): Promise<Result> {
  return step.catch((thrown: unknown) => {
    throw thrown instanceof QuorateError ? withOutcome(thrown, true) : thrown;
  });
}

/** Whether an error states that its write was not applied. An error that is silent proves nothing. */
export function isRefusal(thrown: unknown): boolean {
  return thrown instanceof QuorateError && thrown.details['mayHaveApplied'] === false;
}

/** Returns the error, or a copy of it, with the given `mayHaveApplied`. */
export function withOutcome(error: QuorateError, mayHaveApplied: boolean): QuorateError {
  const { code, details, message, cause } = error;
  if (details['mayHaveApplied'] === mayHaveApplied) return error;
  const options = cause === undefined ? undefined : { cause };
  return new QuorateError(code, { ...details, mayHaveApplied }, message, options);
}
