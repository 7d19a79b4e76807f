/**
 * Publishes the client's calls on `node:diagnostics_channel`, for tracing and metrics.
 *
 * Any module in the process can subscribe, and subscribers export what they receive. Events therefore
 * omit values, credentials, keys (often session ids) and error messages (which may quote a value).
 */
import { channel } from 'node:diagnostics_channel';
import { QuorateError, type QuorateErrorCode } from '../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import type { Clock } from '../../runtime/clock.ts';

/** Describes a call. All events of one call share this object, so it can key a `WeakMap`. */
export interface TracedCall {
  readonly operation: 'get' | 'put' | 'delete' | 'increment' | 'list' | 'watch';
  /** `undefined` for a watch. */
  readonly consistency: ConsistencyLevel | undefined;
}

/** The parts of a `QuorateError` that cannot contain user data. */
export interface TracedError {
  readonly code: QuorateErrorCode;
  readonly mayHaveApplied: boolean;
}

/** Published on `quorate:call:start`, in the caller's async context. */
export interface CallStartEvent {
  readonly call: TracedCall;
}

/** Published on `quorate:attempt:error` when one node fails a call. The client may still retry. */
export interface AttemptErrorEvent {
  readonly call: TracedCall;
  /** The node, as `host:port`. */
  readonly address: string;
  readonly error: TracedError;
}

/** Published on `quorate:call:end`, once per call, before the caller sees the outcome. */
export interface CallEndEvent {
  readonly call: TracedCall;
  /** Includes queueing and retries. */
  readonly durationMs: number;
  /** The node that responded or was tried last, as `host:port`; `undefined` if none was tried. */
  readonly address: string | undefined;
  /** `undefined` on success, which includes a conditional write whose condition did not hold. */
  readonly error: TracedError | undefined;
}

const starts = channel('quorate:call:start');
const attemptErrors = channel('quorate:attempt:error');
const ends = channel('quorate:call:end');

/** Publishes the events of one call. */
export class CallTrace {
  readonly #clock: Clock;
  readonly #call: TracedCall;
  readonly #startMs: number;
  #address: string | undefined;
  #error: TracedError | undefined;

  /** Publishes the start event. Without subscribers, allocates nothing and returns `undefined`. */
  static start(
    clock: Clock,
    operation: TracedCall['operation'],
    consistency: ConsistencyLevel | undefined,
  ): CallTrace | undefined {
    const isObserved = starts.hasSubscribers || ends.hasSubscribers || attemptErrors.hasSubscribers;
    if (!isObserved) return undefined;
    const call = { operation, consistency };
    starts.publish({ call } satisfies CallStartEvent);
    return new CallTrace(clock, call);
  }

  private constructor(clock: Clock, call: TracedCall) {
    this.#clock = clock;
    this.#call = call;
    this.#startMs = clock.monotonicMs();
  }

  setAddress(address: string | undefined): void {
    this.#address = address;
  }

  setError(thrown: unknown): void {
    this.#error = redact(thrown);
  }

  /** Publishes nothing without an address: no node was available, so there was no attempt. */
  attemptFailed(address: string | undefined, thrown: unknown): void {
    if (address === undefined) return;
    const event: AttemptErrorEvent = { call: this.#call, address, error: redact(thrown) };
    attemptErrors.publish(event);
  }

  end(): void {
    ends.publish({
      call: this.#call,
      durationMs: this.#clock.monotonicMs() - this.#startMs,
      address: this.#address,
      error: this.#error,
    } satisfies CallEndEvent);
  }

  /** Ends the trace when `result` settles, and passes the outcome on. */
  async endAfter<Result>(result: Promise<Result>): Promise<Result> {
    try {
      return await result;
    } catch (error: unknown) {
      this.setError(error);
      throw error;
    } finally {
      this.end();
    }
  }
}

function redact(thrown: unknown): TracedError {
  const { code, mayHaveApplied } = QuorateError.from(thrown);
  return { code, mayHaveApplied };
}
