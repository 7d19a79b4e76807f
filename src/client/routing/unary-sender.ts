import { QuorateError } from '../../base/quorate-error.ts';
import type {
  GetResult,
  KeyCallResult,
  PlainValue,
  WriteOutcome,
  Written,
} from '../transport/responses.ts';
import { failUnsent } from './attempt-failures.ts';
import type { CallAttempt, CallResponse, Sender, SenderInit } from './call-attempt.ts';

/** A node sheds uploads once 64 MiB from all its clients are incomplete; stay well below that. */
const inFlightBytesMax = 8 * 1024 * 1024;

/** Sends each call as a unary RPC, for proxies that cannot stream. Much slower than pipelining. */
export class UnarySender implements Sender {
  readonly #init: SenderInit;
  /** The latest RPC of each attempt in flight. */
  readonly #open = new Map<CallAttempt, Promise<unknown>>();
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
    return this.#open.keys();
  }

  takeQueued(): readonly CallAttempt[] {
    const queued = [...this.#queued];
    this.#queued.clear();
    return queued;
  }

  send(attempt: CallAttempt): void {
    const isFull = this.#inFlightBytes >= inFlightBytesMax && valueBytes(attempt) > 0;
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
    const bytes = valueBytes(attempt);
    this.#inFlightBytes += bytes;
    const response = connection.call(attempt.outgoing, attempt.deadlineMs - nowMs);
    this.#open.set(attempt, response);
    response
      .finally(() => this.#onUploadEnd(bytes))
      .then(
        (result) => {
          if (!this.#complete(attempt, response)) return onResponses(1, undefined);
          const atMs = clock.monotonicMs();
          onLatency(atMs - nowMs);
          onResponses(1, atMs - attempt.queuedAtMs);
          attempt.onResponse(toCallResponse(result, atMs));
        },
        (thrown: unknown) => {
          const error = QuorateError.from(thrown);
          const isOpen = this.#complete(attempt, response);
          if (isResponse(error)) onResponses(1, undefined);
          if (isOpen) this.#onError(attempt, error);
        },
      );
  }

  forget(attempt: CallAttempt): void {
    this.#queued.delete(attempt);
    if (this.#open.delete(attempt)) this.#abandoned++;
    attempt.state = 'over';
  }

  /** Fails the queued calls. Calls in flight fail when the connection closes. */
  close(): void {
    this.#isOver = true;
    const details = { mayHaveApplied: false, reason: 'connection closed' };
    failUnsent(this.takeQueued(), new QuorateError('CONNECTION_FAILED', details));
  }

  /** Records the end of an RPC. @returns false if it had been abandoned. */
  #complete(attempt: CallAttempt, rpc: Promise<unknown>): boolean {
    // The call may have moved to another node since, or back to this one.
    if (this.#open.get(attempt) !== rpc) {
      this.#abandoned--;
      return false;
    }
    attempt.state = 'over';
    return this.#open.delete(attempt);
  }

  #onError(attempt: CallAttempt, error: QuorateError): void {
    const isClosed = this.#isOver && error.code === 'CANCELLED';
    const isLost = isClosed || error.code === 'CONNECTION_FAILED';
    if (isLost && !this.#isOver) {
      this.#isOver = true;
      this.#init.onEnd(error);
    }
    const fate = error.details['mayHaveApplied'] === false ? 'unsent' : 'lost';
    attempt.onFailure({ fate: isLost ? fate : 'refused', error });
  }
}

/** A timeout is no sign of life, because gRPC also reports one when the node is silent. */
function isResponse({ code }: QuorateError): boolean {
  return !['READ_TIMEOUT', 'WRITE_TIMEOUT', 'CONNECTION_FAILED', 'CANCELLED'].includes(code);
}

function valueBytes({ outgoing: { value, transaction } }: CallAttempt): number {
  if (value === undefined) return transaction?.length ?? 0;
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
