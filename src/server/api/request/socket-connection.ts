/** Finds the connection that carried a request, given the request's socket or HTTP/2 stream. */
import type { Http2Session, Http2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { Memo } from '../../../base/memo.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Proof } from '../../../model/proof.ts';

/** A connection whose socket belongs to this process. */
export class SocketConnection implements ClientConnection {
  readonly peer: string;
  readonly proof: Proof | undefined;
  /** Set once the connection is served as HTTP/2. */
  session: Http2Session | undefined;
  readonly #socket: Socket;

  constructor(socket: Socket, proof?: Proof) {
    this.peer = `${socket.remoteAddress}:${socket.remotePort}`;
    this.proof = proof;
    this.#socket = socket;
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /**
   * `session.goaway()` is unsafe here. It fixes the last stream ID at once, but Node.js keeps serving
   * new streams until the frame is written. The client would resend those calls as refused.
   */
  drain(): void {
    this.session?.close();
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** Replaces a connection that closed before it was looked up. It has no certificate. */
export const closedConnection: ClientConnection = {
  peer: 'unknown',
  proof: undefined,
  isClosed: true,
  drain: () => undefined,
  close: () => undefined,
};

/** A property instead of a WeakMap, because HTTP/2 exposes only proxies of its sockets. */
const connectionKey = Symbol('connection');
/** Cached because reading through such a proxy costs about 3 µs per call. */
const sessionConnections = new Memo<Http2Session, ClientConnection>();

/** Attributes all requests that arrive on `socket` to `connection`. */
export function bindConnection(socket: Socket, connection: ClientConnection): void {
  Reflect.set(socket, connectionKey, connection);
}

/** @param socket a bound socket, or the proxy that an HTTP/2 session or request has for it. */
export function connectionOf(socket: Socket | undefined): ClientConnection {
  return (socket && Reflect.get(socket, connectionKey)) ?? closedConnection;
}

/** Call this while the stream is open, because a destroyed stream has no session. */
export function connectionOfStream({ session }: Http2Stream): ClientConnection {
  if (session === undefined) return closedConnection;
  return sessionConnections.of(session, () => connectionOf(session.socket));
}
