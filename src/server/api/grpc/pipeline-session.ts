import { timeoutMsDefault } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { CallContext, KeyRequest } from '../../../model/request.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { type PipelineCall, PipelineCallReader } from '../../../wire/pipeline-call-codec.ts';
import {
  answerBytes,
  encodeResponses,
  type PipelineAnswer,
} from '../../../wire/pipeline-response-codec.ts';
import { answerWithinMs, narrowed } from '../request/call-context.ts';
import type { Handlers } from '../request/engine.ts';
import { type Client, Delivery, type ResponseQuota } from '../request/response-quota.ts';
import { PipelineWindow } from './pipeline-window.ts';

/**
 * One pipeline: takes calls out of messages while there is room, hands each to the coordinator, and
 * puts the answers of one turn of the event loop into one message.
 *
 * While there is no room, in the pipeline or in the whole node, it stops reading, so that the flow
 * control of HTTP/2 slows the client down; answers that the client does not read take up room too. It
 * ends with OK only after all calls that it took are answered, so the client knows that the others were
 * never looked at.
 */
export interface ServerPipelineStream {
  /** Sends a message. @param onTaken called once the client has taken it, unless it is gone. */
  write(message: Buffer, onTaken: () => void): void;
  /** Stops reading until `resume`; messages that are on their way still arrive. */
  pause(): void;
  resume(): void;
  /** Ends the stream with OK after what was sent. */
  end(): void;
  /** Ends the stream with an error. */
  fail(error: QuorateError): void;
}

export interface PipelineComponents {
  readonly clock: Clock;
  readonly handlers: Pick<Handlers, KeyRequest['kind']>;
  readonly logger: Logger;
  readonly responseQuota: ResponseQuota;
}

/** Who has opened the stream. Each of its calls is looked at by itself. */
type PipelineClient = Client & Pick<CallContext, 'caller'>;

/** The largest message of answers, unless a single answer is longer; and how much is sent ahead. */
const pipelineMessageBytes = 256 * 1024;
/** How soon a pipeline looks for room again that other clients have taken. */
const fullCheckMs = 100;

/** A message with calls that were not taken yet. */
interface WaitingMessage {
  readonly calls: PipelineCallReader;
  readonly arrivedAtMs: number;
}

export class PipelineSession {
  readonly #components: PipelineComponents;
  readonly #stream: ServerPipelineStream;
  readonly #window = new PipelineWindow();
  #waiting: WaitingMessage[] = [];
  /** The calls without an answer, with a callback that cancels it for each read. */
  readonly #open = new Map<number, (() => void) | undefined>();
  #answers: PipelineAnswer[] = [];
  /** How many bytes each of the answers takes. */
  #answerBytes: number[] = [];
  readonly #delivery: Delivery;
  readonly #caller: CallContext['caller'];
  /** How many bytes were sent that the client has not taken. */
  #sentBytes = 0;
  #isFlushing = false;
  #isLooking = false;
  #isPaused = false;
  #isHalfClosed = false;
  #isEnding = false;
  #isOver = false;

  constructor(
    components: PipelineComponents,
    client: PipelineClient,
    stream: ServerPipelineStream,
  ) {
    this.#components = components;
    this.#caller = client.caller;
    this.#delivery = new Delivery(client);
    this.#stream = stream;
  }

  onMessage(message: Buffer): void {
    if (this.#isEnding || this.#isOver) return;
    const calls = new PipelineCallReader(message);
    this.#waiting.push({ calls, arrivedAtMs: this.#components.clock.monotonicMs() });
    this.#work();
  }

  /** The client sends no more. */
  onHalfClose(): void {
    if (this.#waiting.length === 0) this.stop();
    else this.#isHalfClosed = true;
  }

  /** Takes no more calls, answers those that were taken, and ends the stream. */
  stop(): void {
    this.#isEnding = true;
    this.#waiting = [];
    this.#endIfDone();
  }

  /** The stream is over; nobody waits for answers. */
  onClosed(): void {
    this.#components.responseQuota.close(this.#delivery);
    if (this.#isOver) return;
    this.#isOver = true;
    this.#waiting = [];
    for (const cancel of this.#open.values()) cancel?.();
    this.#open.clear();
  }

  /** Takes calls while there is room for them. */
  #work(): void {
    for (let message = this.#waiting[0]; message !== undefined; message = this.#waiting[0]) {
      if (!this.#hasCapacity()) break;
      let call: PipelineCall | undefined;
      try {
        call = message.calls.next();
      } catch (error: unknown) {
        return this.#fail(error);
      }
      if (call === undefined) this.#waiting.shift();
      else this.#take(call, message.arrivedAtMs);
    }
    const isFull = this.#waiting.length > 0;
    if (!isFull && this.#isHalfClosed) return this.stop();
    if (isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.#stream.pause();
    else this.#stream.resume();
  }

  #hasCapacity(): boolean {
    if (!this.#window.hasCapacity) return false;
    if (this.#components.responseQuota.hasCapacityFor(this.#window.nextBytes)) return true;
    if (this.#isLooking) return false;
    this.#isLooking = true;
    this.#components.clock.schedule(fullCheckMs, () => {
      this.#isLooking = false;
      if (!this.#isOver) this.#work();
    });
    return false;
  }

  #take(call: PipelineCall, arrivedAtMs: number): void {
    const { id } = call;
    const reserved = this.#window.take(call.bytes);
    if (this.#open.has(id)) {
      const message = `the call ${id} of this stream has no answer yet: take another id`;
      const error = QuorateError.invalid('id', message);
      return this.#answer(reserved, { id, kind: 'error', error });
    }
    this.#open.set(id, undefined);
    const waitedMs = this.#components.clock.monotonicMs() - arrivedAtMs;
    const timeoutMs = answerWithinMs((call.timeoutMs || timeoutMsDefault) - waitedMs);
    try {
      this.#start(id, reserved, call.request(), timeoutMs);
    } catch (thrown: unknown) {
      this.#onError(id, reserved, thrown);
    }
  }

  #start(id: number, reserved: number, request: KeyRequest, timeoutMs: number): void {
    const onCancel = (cancel: () => void) => {
      this.#open.set(id, cancel);
    };
    const { kind } = request;
    const answer = this.#components.handlers[kind](request, {
      timeoutMs,
      onCancel,
      caller: this.#caller,
    });
    Promise.resolve(answer).then(
      (result) => this.#close(id, reserved, { id, kind, result }),
      (error: unknown) => this.#onError(id, reserved, error),
    );
  }

  #onError(id: number, reserved: number, thrown: unknown): void {
    const error = narrowed(thrown, this.#components.logger);
    this.#close(id, reserved, { id, kind: 'error', error });
  }

  #close(id: number, reserved: number, answer: PipelineAnswer): void {
    if (this.#isOver) return;
    this.#open.delete(id);
    const bytes = answerBytes(answer);
    try {
      this.#components.responseQuota.requireCapacityFor(bytes);
      this.#answer(reserved, answer, bytes);
    } catch (thrown: unknown) {
      // The window learns how large answers are here.
      this.#window.answered(reserved, bytes);
      this.#answer(bytes, { id, kind: 'error', error: QuorateError.from(thrown) });
    }
  }

  #answer(reserved: number, answer: PipelineAnswer, bytes = answerBytes(answer)): void {
    this.#window.answered(reserved, bytes);
    this.#components.responseQuota.add(this.#delivery, bytes);
    this.#answers.push(answer);
    this.#answerBytes.push(bytes);
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    // Other answers of this turn go with it.
    this.#components.clock.schedule(0, () => {
      this.#isFlushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    let from = 0;
    while (from < this.#answers.length && this.#sentBytes < pipelineMessageBytes && !this.#isOver) {
      // A long answer goes alone: it fits, since its value fitted when it was written.
      let bytes = this.#answerBytes[from] ?? 0;
      let to = from + 1;
      while (to < this.#answers.length) {
        const next = this.#answerBytes[to] ?? 0;
        if (bytes + next > pipelineMessageBytes) break;
        bytes += next;
        to++;
      }
      const calls = to - from;
      this.#sentBytes += bytes;
      const message = encodeResponses(this.#answers.slice(from, to));
      this.#stream.write(message, () => this.#onTaken(calls, bytes));
      from = to;
    }
    this.#answers = this.#answers.slice(from);
    this.#answerBytes = this.#answerBytes.slice(from);
    if (this.#isOver) return;
    if (this.#isEnding) this.#endIfDone();
    else this.#work();
  }

  #onTaken(calls: number, bytes: number): void {
    if (this.#isOver) return;
    this.#sentBytes -= bytes;
    this.#window.release(calls, bytes);
    this.#components.responseQuota.taken(this.#delivery, bytes);
    this.#flush();
  }

  #endIfDone(): void {
    if (this.#isOver || this.#open.size > 0 || this.#answers.length > 0) return;
    this.#isOver = true;
    this.#stream.end();
  }

  #fail(thrown: unknown): void {
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    this.onClosed();
    // Calls before it in the stream may have been taken, writes among them.
    this.#stream.fail(new QuorateError('INVALID_ARGUMENT', { reason }));
  }
}
