import {
  type ClientHttp2Stream,
  constants,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { connect, type Socket } from 'node:net';
import type { ClientConnection } from '../../../model/client-connection.ts';
import { Delivery, type ResponseQuota } from '../request/response-quota.ts';
import { connectionOf, connectionOfStream } from '../request/socket-connection.ts';
import { Http2Tunnel } from './http2-tunnel.ts';
import type { TunnelAddress, TunnelHeader } from './worker-messages.ts';

/**
 * The charge for a paused relay: the tunnel's flow control window and the client's write buffer.
 * A paused relay can hold about three times this, but a higher charge would reset slow readers.
 */
const pausedBytes = (64 + 16) * 1024;

/**
 * Runs in a worker process, and proxies the traffic that the worker does not handle itself to the
 * engine, the node's main process. A **tunnel** is a loopback connection whose first line identifies
 * the client connection for which it stands. Client connections never share a tunnel, so the engine
 * applies limits and certificates per client.
 */
export class Tunnels {
  readonly #address: TunnelAddress;
  readonly #clientOf: ClientOf;
  readonly #responseQuota: ResponseQuota;
  /** The newest tunnel of each client. The engine closes an idle one. */
  readonly #tunnels = new WeakMap<Http2Session, Http2Tunnel>();

  constructor(address: TunnelAddress, clientOf: ClientOf, responseQuota: ResponseQuota) {
    this.#address = address;
    this.#clientOf = clientOf;
    this.#responseQuota = responseQuota;
  }

  /** Proxies a whole HTTP/1.1 connection. */
  proxySocket(socket: Socket): void {
    const tunnel = this.#open(connectionOf(socket), 'http1');
    for (const [from, to] of [
      [socket, tunnel],
      [tunnel, socket],
    ] as const) {
      from.pipe(to);
      from.on('error', ignore).on('close', () => to.destroySoon());
    }
  }

  /** Proxies one HTTP/2 stream. */
  proxyStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    stream.on('error', ignore);
    const { session } = stream;
    if (session === undefined || stream.destroyed) return;
    try {
      const upstream = this.#tunnelFor(session).relay(stream, headers);
      this.#chargeUnread(stream, upstream);
    } catch {
      // The engine is stopping, or Node's HTTP/2 client rejects these headers.
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
    }
  }

  /**
   * Charges the bytes that the client has not read to the worker's quota. The engine cannot: it
   * considers a response sent once the tunnel has taken it, and may have ended the call.
   */
  #chargeUnread(stream: ServerHttp2Stream, upstream: ClientHttp2Stream): void {
    const quota = this.#responseQuota;
    const delivery = new Delivery({ connection: connectionOfStream(stream), http2Stream: stream });
    upstream.on('pause', () => quota.add(delivery, pausedBytes));
    stream.on('drain', () => quota.taken(delivery, pausedBytes));
    upstream.on('end', () => quota.add(delivery, stream.writableLength));
    stream.on('close', () => quota.close(delivery));
  }

  #tunnelFor(session: Http2Session): Http2Tunnel {
    const known = this.#tunnels.get(session);
    if (known?.acceptsStreams === true) return known;
    const connection = connectionOf(session.socket);
    const destroy = (): void => tunnel.destroy();
    const tunnel = new Http2Tunnel(this.#open(connection, 'http2'), {
      // Node resets the streams of a lost connection with CANCEL, which clients do not retry. Close the
      // client's connection first, as the engine would have without a worker.
      onLost: () => connection.close(),
      onClose: () => session.off('close', destroy),
      onStreamLimit: (limit) => raiseStreamLimit(session, limit),
    });
    session.once('close', destroy);
    this.#tunnels.set(session, tunnel);
    return tunnel;
  }

  #open(connection: ClientConnection, protocol: TunnelHeader['protocol']): Socket {
    const { port, secret } = this.#address;
    const socket = connect({
      port,
      host: '127.0.0.1',
      noDelay: true,
      allowHalfOpen: protocol === 'http1',
    });
    const header: TunnelHeader = { secret, protocol, ...this.#clientOf(connection) };
    socket.write(`${JSON.stringify(header)}\n`);
    return socket;
  }
}

/** Describes a client connection to the engine. */
type ClientOf = (connection: ClientConnection) => Pick<TunnelHeader, 'workerId' | 'connection'>;

function ignore(): void {}

/** Gives a client the extra streams that the engine has granted its tunnel; see WaiterStreams. */
function raiseStreamLimit(session: Http2Session, maxConcurrentStreams: number): void {
  if (session.destroyed) return;
  // Lowering the limit would refuse calls in transit.
  if (maxConcurrentStreams > (session.localSettings.maxConcurrentStreams ?? 0))
    session.settings({ maxConcurrentStreams });
}
