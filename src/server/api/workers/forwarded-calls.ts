import { SequenceMap } from '../../../base/sequence-map.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { DirectMethod } from '../grpc/direct-calls.ts';
import type { UnaryCall } from '../request/call-context.ts';
import { decodeCall, type ForwardedRequest } from './forwarded-request.ts';
import { type FrameSocket, frameKinds } from './frame-socket.ts';

/** The engine's side of one worker's unary calls: runs them through the usual handlers. */
export class ForwardedCalls {
  readonly #components: ForwardedCallsComponents;
  readonly #open = new SequenceMap<ForwardedCall>();

  constructor(components: ForwardedCallsComponents) {
    this.#components = components;
  }

  /** Starts a call. */
  take(number: number, body: Buffer): void {
    const { clock, frames, methods, connections } = this.#components;
    const forwarded = decodeCall(body);
    const method = methods[forwarded.method];
    const connection = connections.get(forwarded.connection);
    // The worker has already reported the connection closed.
    if (method === undefined || connection === undefined) return;
    const call = new ForwardedCall(forwarded, { connection, nowMs: clock.realtimeMs() });
    this.#open.set(number, call);
    method(call, (error, bytes) => {
      if (call.cancelled) return;
      if (error === null) return frames.send(frameKinds.response, number, bytes ?? undefined);
      const { code, details, metadata } = error;
      const failure: ForwardedFailure = { code, details, headers: metadata?.toHttp2Headers() };
      frames.send(frameKinds.failure, number, Buffer.from(JSON.stringify(failure)));
    });
  }

  /** Releases a call after its response was sent or its client disconnected. */
  end(number: number): void {
    this.#open.get(number)?.end();
    this.#open.delete(number);
  }

  /** Cancels all calls after the worker has exited. */
  endAll(): void {
    for (const [number] of this.#open.entries()) this.end(number);
  }
}

interface ForwardedCallsComponents {
  /** The system clock, without any configured offset. */
  readonly clock: Clock;
  readonly frames: FrameSocket;
  /** In the order of the paths sent to the worker at startup. */
  readonly methods: readonly DirectMethod[];
  /** The worker's open connections by id. */
  readonly connections: ReadonlyMap<number, ClientConnection>;
}

/** The gRPC status of a failed call, which the worker relays. */
export interface ForwardedFailure {
  readonly code: number | undefined;
  readonly details: string | undefined;
  readonly headers: Readonly<Record<string, unknown>> | undefined;
}

interface Arrival {
  readonly connection: ClientConnection;
  readonly nowMs: number;
}

/** Implements the part of grpc-js's call interface that handlers use. */
class ForwardedCall implements UnaryCall {
  readonly request: Buffer;
  readonly connection: ClientConnection;
  cancelled = false;
  readonly #authorization: string | undefined;
  readonly #deadlineMs: number;
  readonly #onCancelled: (() => void)[] = [];

  constructor(
    { authorization, leftMs, message }: ForwardedRequest,
    { connection, nowMs }: Arrival,
  ) {
    this.request = message;
    this.#authorization = authorization;
    this.connection = connection;
    this.#deadlineMs = nowMs + leftMs;
  }

  get metadata() {
    const all = this.#authorization === undefined ? [] : [this.#authorization];
    return { get: (name: string) => (name === 'authorization' ? all : []) };
  }

  getDeadline(): number {
    return this.#deadlineMs;
  }

  on(_event: 'cancelled', callback: () => void): void {
    this.#onCancelled.push(callback);
  }

  end(): void {
    this.cancelled = true;
    for (const callback of this.#onCancelled) callback();
  }
}
