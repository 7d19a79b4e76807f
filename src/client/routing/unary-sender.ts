import { QuorateError } from '../../base/quorate-error.ts';
import type {
  GetResult,
  KeyCallResult,
  PlainValue,
  WriteOutcome,
  Written,
} from '../transport/responses.ts';
import type { CallAttempt, CallResponse, Sender, SenderInit } from './call-attempt.ts';

/** A node sheds uploads once 64 MiB from all its clients are incomplete; stay well below that. */
const inFlightBytesMax = 8 * 1024 * 1024;

/** Sends each call as a unary RPC, for proxies that cannot stream. Much slower than pipelining. */
export class UnarySender implements Sender {
  readonly #init: SenderInit;
  readonly #open = new Set<CallAttempt>();
  /** Calls that wait for earlier uploads or for `mayTransmit`, in arrival order. */
  readonly #queued = new Set<CallAttempt>();
  #inFlightBytes = 0;
  #abandoned = 0;
  #isOver = false;

  constructor(init: SenderInit) {
    this.#init = init;
  }

  get pending(): number {
    return this.#open.size + this.#queued.size;
  }

  get givenUp(): number {
    return this.#abandoned;
  }

  get pendingAttempts(): Iterable<CallAttempt> {
    return this.#open;
  }

  send(attempt: CallAttempt): void {
    const isFull = this.#inFlightBytes >= inFlightBytesMax && attempt.outgoing.value !== undefined;
    if (isFull || !this.#init.mayTransmit()) this.#queued.add(attempt);
    else this.#start(attempt);
  }

  flush(): void {
    for (const attempt of this.#queued) {
      if (this.#inFlightBytes >= inFlightBytesMax || !this.#init.mayTransmit()) return;
      this.#queued.delete(attempt);
      this.#start(attempt);
    }
  }

  #onUploadEnd(bytes: number): void {
    this.#inFlightBytes -= bytes;
    this.flush();
  }

  #start(attempt: CallAttempt): void {
    const { clock, connection, onLatency, onResponses } = this.#init;
    const nowMs = clock.monotonicMs();
    attempt.state = 'sent';
    attempt.sentAtMs = nowMs;
    this.#open.add(attempt);
    const bytes = valueBytes(attempt);
    this.#inFlightBytes += bytes;
    const response = connection.call(attempt.outgoing, attempt.deadlineMs - nowMs);
    response
      .finally(() => this.#onUploadEnd(bytes))
      .then(
        (result) => {
          if (!this.#complete(attempt)) return this.#onAbandonedResponse();
          const atMs = clock.monotonicMs();
          onLatency(atMs - nowMs);
          onResponses(1, atMs - nowMs);
          attempt.onResponse(toCallResponse(result, atMs));
        },
        (thrown: unknown) => {
          if (this.#complete(attempt)) this.#onError(attempt, QuorateError.from(thrown));
          else this.#onAbandonedResponse();
        },
      );
  }

  forget(attempt: CallAttempt): void {
    this.#queued.delete(attempt);
    if (this.#complete(attempt)) this.#abandoned++;
  }

  /** Fails the queued calls. Calls in flight fail when the connection closes. */
  close(): void {
    this.#isOver = true;
    for (const attempt of this.#queued) {
      this.forget(attempt);
      const details = { mayHaveApplied: false, reason: 'connection closed' };
      attempt.onFailure({ fate: 'unsent', error: new QuorateError('CONNECTION_FAILED', details) });
    }
  }

  /** Marks an attempt as finished. @returns false if it had already been abandoned. */
  #complete(attempt: CallAttempt): boolean {
    attempt.state = 'over';
    return this.#open.delete(attempt);
  }

  #onAbandonedResponse(): void {
    this.#abandoned--;
    this.#init.onResponses(1, undefined);
  }

  #onError(attempt: CallAttempt, error: QuorateError): void {
    const isClosed = this.#isOver && error.code === 'CANCELLED';
    const isLost = isClosed || error.code === 'CONNECTION_FAILED';
    if (isLost && !this.#isOver) {
      this.#isOver = true;
      this.#init.onEnd(error);
    }
    if (!isLost) this.#init.onResponses(1, undefined);
    const fate = error.details['mayHaveApplied'] === false ? 'unsent' : 'lost';
    attempt.onFailure({ fate: isLost ? fate : 'refused', error });
  }
}

function valueBytes({ outgoing: { value } }: CallAttempt): number {
  if (value === undefined) return 0;
  return 'text' in value ? Buffer.byteLength(value.text) : value.encoded.length;
}

/** The casts are safe because each caller uses the accessor that matches its request. */
function toCallResponse(result: KeyCallResult, atMs: number): CallResponse {
  const entry = () => result as GetResult;
  return {
    atMs,
    entry,
    value: () => entry().value,
    written: () => result as Written,
    outcome: () => result as WriteOutcome<PlainValue>,
  };
}
