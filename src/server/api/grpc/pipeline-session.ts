import { type CapacityLimits, capacityOf } from '../../../base/capacity-limits.ts';
import { ChurnMap } from '../../../base/churn-map.ts';
import { Execution } from '../../../base/execution.ts';
import { timeoutMsDefault } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { reached } from '../../../base/rare-paths.ts';
import type { CallContext } from '../../../model/request.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import {
  type PipelineCall,
  PipelineCallReader,
  type PipelinedRequest,
} from '../../../wire/codecs/pipeline-call-codec.ts';
import {
  type CallResponse,
  encodeResponses,
  estimateResponseBytes,
  responseOf,
} from '../../../wire/codecs/pipeline-response-codec.ts';
import { methods } from '../../../wire/schema/methods.ts';
import { handlerTimeoutMs, toHandlerError } from '../request/call-context.ts';
import type { Handlers } from '../request/engine.ts';
import { type Client, Delivery, type ResponseQuota } from '../request/response-quota.ts';
import { PipelineWindow } from './pipeline-window.ts';
import { readListPage } from './read-list-page.ts';

/** The transport of a pipeline session. */
export interface ServerPipelineStream {
  /**
   * @param onSent called when the transport has sent the message, unless the client disconnects.
   */
  write(message: Buffer, onSent: () => void): void;
  /** Stops reading until `resume`. Messages already in flight still arrive. */
  pause(): void;
  resume(): void;
  /** Ends the stream with OK after pending writes. */
  end(): void;
  /** Ends the stream with an error. */
  fail(error: QuorateError): void;
}

export interface PipelineComponents {
  readonly clock: Clock;
  readonly handlers: Pick<Handlers, PipelinedRequest['kind']>;
  readonly logger: Logger;
  readonly responseQuota: ResponseQuota;
  readonly capacity?: CapacityLimits | undefined;
}

/** The client that opened the stream. Each call is authorized separately. */
type PipelineClient = Client & Pick<CallContext, 'caller'>;

/** Limits a response batch (a single response may exceed it) and the bytes written ahead. */
const pipelineMessageBytes = 256 * 1024;
/** Polling interval while the node's response quota is exhausted. */
const quotaPollMs = 100;

/** A received message with calls that have not been started. */
interface WaitingMessage {
  readonly calls: PipelineCallReader;
  readonly arrivedAtMs: number;
}

/**
 * Serves one pipeline stream: starts the calls in each message and batches the responses of one
 * event-loop turn into one message.
 *
 * The pipeline's **window** limits the calls and bytes that it holds. A call reserves an estimate of its
 * bytes (`reserved`), which the size of its response later replaces. When the window or the node's
 * response quota is full, the session stops reading, so HTTP/2 flow control applies backpressure. Unread
 * responses count toward both limits.
 *
 * The stream ends with OK only after every started call has a response, which tells the client that the
 * remaining calls were never executed.
 */
export class PipelineSession {
  readonly #components: PipelineComponents;
  readonly #stream: ServerPipelineStream;
  readonly #window: PipelineWindow;
  #waiting: WaitingMessage[] = [];
  /** Calls in progress by id, with a cancellation callback for reads. */
  readonly #open = new ChurnMap<number, (() => void) | undefined>();
  /** The ids of the lists among them. */
  readonly #lists = new Set<number>();
  #responses: CallResponse[] = [];
  /** Estimated size of each queued response. */
  #responseSizes: number[] = [];
  readonly #delivery: Delivery;
  readonly #caller: CallContext['caller'];
  /** Bytes written to the stream whose write has not completed. */
  #sentBytes = 0;
  #isFlushing = false;
  #isPolling = false;
  #isPaused = false;
  #isHalfClosed = false;
  #isEnding = false;
  #isClosed = false;

  constructor(
    components: PipelineComponents,
    client: PipelineClient,
    stream: ServerPipelineStream,
  ) {
    this.#components = components;
    this.#window = new PipelineWindow(capacityOf(components));
    this.#caller = client.caller;
    this.#delivery = new Delivery(client);
    this.#stream = stream;
  }

  onMessage(message: Buffer): void {
    if (this.#isEnding || this.#isClosed) return;
    const calls = new PipelineCallReader(message);
    this.#waiting.push({ calls, arrivedAtMs: this.#components.clock.monotonicMs() });
    this.#startWaiting();
  }

  /** The client has finished sending. */
  onHalfClose(): void {
    if (this.#waiting.length === 0) this.#finish();
    else this.#isHalfClosed = true;
  }

  /** Like a half-close, but also ends each list with the keys that it has found, because a scan may be slow. */
  stop(): void {
    for (const id of this.#lists) this.#open.get(id)?.();
    this.#finish();
  }

  /** Discards unstarted calls and ends the stream after the others complete. */
  #finish(): void {
    this.#isEnding = true;
    this.#waiting = [];
    this.#endIfDone();
  }

  /** Releases the quota and cancels open reads after the stream has closed. */
  onClosed(): void {
    this.#components.responseQuota.close(this.#delivery);
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#waiting = [];
    for (const cancel of this.#open.values()) cancel?.();
    this.#open.clear();
  }

  /** Starts waiting calls while there is capacity, then pauses or resumes the stream. */
  #startWaiting(): void {
    for (let message = this.#waiting[0]; message !== undefined; message = this.#waiting[0]) {
      if (!this.#hasCapacity()) break;
      let call: PipelineCall | undefined;
      try {
        call = message.calls.next();
      } catch (error: unknown) {
        return this.#fail(error);
      }
      if (call === undefined) this.#waiting.shift();
      else this.#accept(call, message.arrivedAtMs);
    }
    const isFull = this.#waiting.length > 0;
    if (!isFull && this.#isHalfClosed) return this.#finish();
    if (isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.#stream.pause();
    else this.#stream.resume();
  }

  #hasCapacity(): boolean {
    if (!this.#window.hasCapacity) return false;
    if (this.#components.responseQuota.hasCapacityFor(this.#window.nextBytes)) return true;
    if (this.#isPolling) return false;
    this.#isPolling = true;
    this.#components.clock.schedule(quotaPollMs, () => {
      this.#isPolling = false;
      if (!this.#isClosed) this.#startWaiting();
    });
    return false;
  }

  #accept(call: PipelineCall, arrivedAtMs: number): void {
    const { id } = call;
    const reserved = this.#window.take(call.bytes);
    if (this.#open.has(id)) {
      const message = `call id ${id} is already in use on this stream`;
      const error = QuorateError.invalid('id', message);
      return this.#enqueue(reserved, { id, kind: 'error', error });
    }
    this.#open.set(id, undefined);
    const waitedMs = this.#components.clock.monotonicMs() - arrivedAtMs;
    const timeoutMs = handlerTimeoutMs((call.timeoutMs || timeoutMsDefault) - waitedMs);
    try {
      this.#start(call, reserved, timeoutMs);
    } catch (thrown: unknown) {
      this.#complete(reserved, this.#errorOf(id, thrown, undefined), undefined);
    }
  }

  #start(call: PipelineCall, estimate: number, timeoutMs: number): void {
    const { id, bytes: callBytes } = call;
    const request = call.request();
    const { responseQuota } = this.#components;
    const onCancel = (cancel: () => void) => {
      this.#open.set(id, cancel);
    };
    // The first large value that the call reads counts toward both limits until its response is queued.
    let valueBytes = 0;
    const onLargeValue = (bytes: number) => {
      if (valueBytes > 0) return;
      reached('limit: pipeline is charged for a large value');
      valueBytes = bytes;
      this.#window.noteResponse(estimate - callBytes, bytes);
      responseQuota.chargePending(bytes);
    };
    const { kind } = request;
    const execution = methods[kind].isWrite ? new Execution() : undefined;
    const context = { timeoutMs, onCancel, onLargeValue, caller: this.#caller, execution };
    const complete = (response: CallResponse) => {
      responseQuota.chargePending(-valueBytes);
      this.#complete(valueBytes > 0 ? callBytes + valueBytes : estimate, response, execution);
    };
    const onError = (thrown: unknown) => complete(this.#errorOf(id, thrown, execution));
    if (kind === 'list') {
      this.#lists.add(id);
      return void readListPage(
        this.#components,
        this.#delivery.client,
        request.query,
        context,
      ).then((page) => complete({ id, kind, page }), onError);
    }
    try {
      Promise.resolve(this.#components.handlers[kind](request, context)).then(
        (result) => complete(responseOf(id, kind, result)),
        onError,
      );
    } catch (thrown: unknown) {
      onError(thrown);
    }
  }

  #errorOf(id: number, thrown: unknown, execution: Execution | undefined): CallResponse {
    return { id, kind: 'error', error: toHandlerError(thrown, this.#components.logger, execution) };
  }

  /** Queues a response. A large one over the quota becomes OVERLOADED, unless a write may have applied. */
  #complete(reserved: number, response: CallResponse, execution: Execution | undefined): void {
    if (this.#isClosed) return;
    const { id } = response;
    this.#open.delete(id);
    this.#lists.delete(id);
    const bytes = estimateResponseBytes(response);
    try {
      this.#components.responseQuota.requireCapacityFor(bytes, execution);
      this.#enqueue(reserved, response, bytes);
    } catch (thrown: unknown) {
      // Record the real size, so that the window admits fewer calls.
      this.#window.noteResponse(reserved, bytes);
      this.#enqueue(bytes, this.#errorOf(id, thrown, execution));
    }
  }

  #enqueue(
    reserved: number,
    response: CallResponse,
    bytes = estimateResponseBytes(response),
  ): void {
    this.#window.noteResponse(reserved, bytes);
    this.#components.responseQuota.add(this.#delivery, bytes);
    this.#responses.push(response);
    this.#responseSizes.push(bytes);
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    // Batch the responses of this event-loop turn.
    this.#components.clock.schedule(0, () => {
      this.#isFlushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    let from = 0;
    while (
      from < this.#responses.length &&
      this.#sentBytes < pipelineMessageBytes &&
      !this.#isClosed
    ) {
      // An oversized response is sent alone. It fits, because its value fitted in a request.
      let bytes = this.#responseSizes[from] ?? 0;
      let to = from + 1;
      while (to < this.#responses.length) {
        const next = this.#responseSizes[to] ?? 0;
        if (bytes + next > pipelineMessageBytes) break;
        bytes += next;
        to++;
      }
      const calls = to - from;
      this.#sentBytes += bytes;
      const message = encodeResponses(this.#responses.slice(from, to));
      this.#stream.write(message, () => this.#onSent(calls, bytes));
      from = to;
    }
    this.#responses = this.#responses.slice(from);
    this.#responseSizes = this.#responseSizes.slice(from);
    if (this.#isClosed) return;
    if (this.#isEnding) this.#endIfDone();
    else this.#startWaiting();
  }

  #onSent(calls: number, bytes: number): void {
    if (this.#isClosed) return;
    this.#sentBytes -= bytes;
    this.#window.release(calls, bytes);
    this.#components.responseQuota.taken(this.#delivery, bytes);
    this.#flush();
  }

  #endIfDone(): void {
    if (this.#isClosed || this.#open.size > 0 || this.#responses.length > 0) return;
    this.#isClosed = true;
    this.#stream.end();
  }

  #fail(thrown: unknown): void {
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    this.onClosed();
    // The status stands for every call without a response, and some of those may be running writes.
    this.#stream.fail(new QuorateError('INVALID_ARGUMENT', { reason, mayHaveApplied: true }));
  }
}
