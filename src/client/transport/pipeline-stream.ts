import type { QuorateError } from '../../base/quorate-error.ts';

/** A stream of messages to a node and back, as bytes. */
export interface PipelineStream {
  /** @returns whether more may be sent before `onDrain`. */
  write(message: Buffer): boolean;
  cancel(): void;
}

export interface PipelineEvents {
  onMessage(message: Buffer): void;
  onDrain(): void;
  /** The stream is over; `error` is why, unless the node has answered all that it took. */
  onEnd(error: QuorateError | undefined): void;
}

export interface HalfClosableStream extends PipelineStream {
  /** Sends no more calls; the node responds to the open ones and ends the stream. */
  end(): void;
}
