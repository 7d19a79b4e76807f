import type { QuorateError } from '../../base/quorate-error.ts';

/** The sending side of a bidirectional stream of encoded Pipeline messages. */
export interface PipelineStream {
  /** @returns whether more may be sent before `onDrain`. */
  write(message: Buffer): boolean;
  cancel(): void;
}

export interface PipelineEvents {
  onMessage(message: Buffer): void;
  onDrain(): void;
  /** The stream ended. `error` is `undefined` if the node responded to every call it accepted. */
  onEnd(error: QuorateError | undefined): void;
}

export interface HalfClosableStream extends PipelineStream {
  /** Sends no more calls; the node responds to the open ones and ends the stream. */
  end(): void;
}
