import type { ServerDuplexStream, UntypedHandleCall } from '@grpc/grpc-js';
import { callerOf, statusOf } from '../request/call-context.ts';
import type { CallStreams } from './call-streams.ts';
import { type PipelineComponents, PipelineSession } from './pipeline-session.ts';

/** Runs one {@link PipelineSession} per gRPC stream and drains them all on shutdown. */
export class Pipelines {
  readonly #components: PipelineComponents;
  readonly #callStreams: CallStreams;
  readonly #sessions = new Set<PipelineSession>();
  #isStopped = false;

  constructor(components: PipelineComponents, callStreams: CallStreams) {
    this.#components = components;
    this.#callStreams = callStreams;
  }

  /** The gRPC handler of the Pipeline method. */
  readonly accept: UntypedHandleCall = (call: ServerDuplexStream<Buffer, Buffer>) => {
    const client = { ...this.#callStreams.clientOf(call), caller: callerOf(call) };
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

  /** Ends each stream after its accepted calls complete. New streams end immediately. */
  stop(): void {
    this.#isStopped = true;
    for (const session of this.#sessions) session.stop();
  }
}
