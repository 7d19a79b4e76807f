import { QuorateError } from '../../base/quorate-error.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import { PipelineCallReader, splitCalls } from '../../wire/codecs/pipeline-call-codec.ts';
import {
  encodeResponses,
  PipelineResponseReader,
} from '../../wire/codecs/pipeline-response-codec.ts';
import type { HalfClosableStream, PipelineEvents, PipelineStream } from './pipeline-stream.ts';

interface Segment {
  readonly stream: HalfClosableStream;
  readonly timer: Timer;
  bytes: number;
  pendingCalls: number;
}

/** nginx's default `client_max_body_size`. */
const streamBytesMax = 1024 * 1024;
const grpcHeaderBytes = 5;
/** Together with the longest call timeout, this stays below the usual idle timeout of 60 s. */
const streamAgeMsMax = 20_000;
/** Bounds the bytes in flight, in place of the flow control of a single stream. */
const streamsMax = 8;

/**
 * A pipeline through an HTTP/2 proxy. Proxies treat a stream as one request and reset it when it exceeds
 * their body size or idle limit, which leaves its writes uncertain. This pipeline half-closes each stream
 * before those limits and continues on a new one.
 *
 * Like a single stream, it ends without an error only if no node has seen the unanswered calls.
 */
export class RotatingPipeline implements PipelineStream {
  readonly #clock: Clock;
  readonly #openStream: (events: PipelineEvents) => HalfClosableStream;
  readonly #events: PipelineEvents;
  readonly #segments = new Set<Segment>();
  #current: Segment | undefined;
  #state: 'open' | 'draining' | 'ended' = 'open';
  #error: QuorateError | undefined;

  constructor(
    clock: Clock,
    openStream: (events: PipelineEvents) => HalfClosableStream,
    events: PipelineEvents,
  ) {
    this.#clock = clock;
    this.#openStream = openStream;
    this.#events = events;
  }

  write(message: Buffer): boolean {
    if (this.#state !== 'open') return false;
    for (const { batch, calls } of splitCalls(message, streamBytesMax - grpcHeaderBytes)) {
      const bytes = batch.length + grpcHeaderBytes;
      if ((this.#current?.bytes ?? 0) + bytes > streamBytesMax) this.#retire();
      this.#current ??= this.#open(
        bytes > streamBytesMax ? new PipelineCallReader(batch).next()?.id : undefined,
      );
      this.#current.bytes += bytes;
      this.#current.pendingCalls += calls;
      this.#current.stream.write(batch);
    }
    return this.#segments.size < streamsMax;
  }

  cancel(): void {
    this.#state = 'ended';
    for (const { stream, timer } of this.#segments) {
      timer.cancel();
      stream.cancel();
    }
    this.#segments.clear();
  }

  /** @param oversizedId a call that exceeds the default size limit, and so has the stream to itself. */
  #open(oversizedId: number | undefined): Segment {
    const onMessage = (message: Buffer): void => {
      segment.pendingCalls -= countResponses(message);
      this.#events.onMessage(message);
    };
    const onEnd = (error: QuorateError | undefined): void => {
      const isTooLarge = oversizedId !== undefined && /\b413\b/.test(error?.message ?? '');
      if (isTooLarge)
        onMessage(encodeResponses([{ id: oversizedId, kind: 'error', error: tooLarge() }]));
      this.#onEnd(segment, error);
    };
    const segment: Segment = {
      stream: this.#openStream({ onMessage, onEnd, onDrain: () => undefined }),
      timer: this.#clock.schedule(streamAgeMsMax, () => this.#retire()),
      bytes: 0,
      pendingCalls: 0,
    };
    this.#segments.add(segment);
    return segment;
  }

  #retire(): void {
    this.#current?.timer.cancel();
    this.#current?.stream.end();
    this.#current = undefined;
  }

  #onEnd(segment: Segment, error: QuorateError | undefined): void {
    if (!this.#segments.delete(segment)) return;
    // A stream that ends with no open calls loses nothing, whatever its status.
    if (segment.pendingCalls > 0) {
      this.#state = 'draining';
      this.#error ??= error;
    }
    if (segment === this.#current || this.#state === 'draining') this.#retire();
    if (this.#state === 'open') return this.#events.onDrain();
    // The other streams may lead to other nodes, which are still executing their calls.
    if (this.#segments.size > 0) return;
    this.#state = 'ended';
    this.#events.onEnd(this.#error);
  }
}

function countResponses(message: Buffer): number {
  let count = 0;
  try {
    for (const reader = new PipelineResponseReader(message); reader.next();) count++;
  } catch {
    // The sender parses the same message and reports the error.
  }
  return count;
}

function tooLarge(): QuorateError {
  const message =
    'a proxy rejected the request as too large (HTTP 413): raise its limit, such as client_max_body_size in nginx';
  return QuorateError.invalid('value', message, 'INVALID_VALUE');
}
