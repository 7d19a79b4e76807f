import type { ServerDuplexStream, UntypedHandleCall } from '@grpc/grpc-js';
import { callerOf, statusOf } from '../request/call-context.ts';
import { type PipelineComponents, PipelineSession } from './pipeline-session.ts';

/** Pipelines over gRPC: one session for each stream, and their end when the node stops. */

export class Pipelines {
  readonly #components: PipelineComponents;
  readonly #sessions = new Set<PipelineSession>();
  #isStopped = false;

  constructor(components: PipelineComponents) {
    this.#components = components;
  }

  /** Takes a stream that a client opened. */
  readonly accept: UntypedHandleCall = (call: ServerDuplexStream<Buffer, Buffer>) => {
    const client = { getPeer: () => call.getPeer(), caller: callerOf(call) };
    const session = new PipelineSession(this.#components, client, {
      write: (message, onTaken) => call.write(message, () => onTaken()),
      pause: () => call.pause(),
      resume: () => call.resume(),
      end: () => call.end(),
      fail: (error) => call.emit('error', statusOf(error, this.#components.logger)),
    });
    this.#sessions.add(session);
    call.on('data', (message: Buffer) => session.onMessage(message));
    call.on('end', () => session.onHalfClose());
    for (const event of ['error', 'cancelled', 'close']) {
      call.on(event, () => {
        this.#sessions.delete(session);
        session.onClosed();
      });
    }
    if (this.#isStopped) session.stop();
  };

  /** Ends each stream once the calls taken from it are answered; new streams end at once. */
  stop(): void {
    this.#isStopped = true;
    for (const session of this.#sessions) session.stop();
  }
}
