import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
  constants,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { connect, type Socket } from 'node:net';
import { streamsPerConnectionMax } from '../../../base/limits.ts';
import { peerOf } from '../request/peer-of.ts';
import { Delivery, type ResponseQuota } from '../request/response-quota.ts';
import type { TunnelAddress, TunnelHeader } from './worker-messages.ts';

/** What a paused relay buffers: the tunnel's flow control window and the client's write buffer. */
const pausedBytesMax = (64 + 16) * 1024;

/**
 * Proxies to the engine the traffic that a worker does not handle itself. Each client connection
 * gets its own tunnel, so the engine applies limits and certificates per client.
 */
export class Tunnels {
  readonly #address: TunnelAddress;
  readonly #clientOf: ClientOf;
  readonly #responseQuota: ResponseQuota;
  readonly #disconnect: (peer: string) => void;
  readonly #sessions = new WeakMap<Http2Session, Http2Tunnel>();

  /** @param disconnect closes the socket of the client with the given `address:port`. */
  constructor(
    address: TunnelAddress,
    clientOf: ClientOf,
    responseQuota: ResponseQuota,
    disconnect: (peer: string) => void,
  ) {
    this.#address = address;
    this.#clientOf = clientOf;
    this.#disconnect = disconnect;
    this.#responseQuota = responseQuota;
  }

  /** Proxies a whole HTTP/1.1 connection. */
  proxySocket(socket: Socket): void {
    const tunnel = this.#open(peerOf(socket), 'http1');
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
      const cancellation = new AbortController();
      const { tunnel, upstreams } = this.#tunnelFor(session);
      const upstream = tunnel.request(headers, {
        endStream: stream.endAfterHeaders,
        signal: cancellation.signal,
      });
      upstreams.add(upstream);
      upstream.once('close', () => upstreams.delete(upstream));
      // `upstream.close()` would send END_STREAM before the reset and so complete a partial body.
      stream.on('close', () => upstream.destroyed || cancellation.abort());
      relay(stream, upstream);
      this.#chargeUnread(peerOf(session.socket), stream, upstream);
    } catch {
      // The engine is stopping, or Node's HTTP/2 client rejects these headers.
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
    }
  }

  /** The engine considers a response sent once the tunnel has taken it, and may have ended the call. */
  #chargeUnread(peer: string, stream: ServerHttp2Stream, upstream: ClientHttp2Stream): void {
    const quota = this.#responseQuota;
    const delivery = new Delivery({ getPeer: () => peer, http2Stream: stream });
    upstream.on('pause', () => quota.add(delivery, pausedBytesMax));
    stream.on('drain', () => quota.taken(delivery, pausedBytesMax));
    upstream.on('end', () => quota.add(delivery, stream.writableLength));
    stream.on('close', () => quota.close(delivery));
  }

  #tunnelFor(session: Http2Session): Http2Tunnel {
    const known = this.#sessions.get(session);
    if (known !== undefined && !known.tunnel.closed && !known.tunnel.destroyed) return known;
    const peer = peerOf(session.socket);
    const socket = this.#open(peer, 'http2');
    const upstreams = new Set<ClientHttp2Stream>();
    // Node resets the streams of a lost connection with CANCEL, which clients do not retry. Close the
    // client's connection first, as the engine would have without a worker.
    const onLost = () => {
      if ([...upstreams].some(({ closed }) => !closed)) this.#disconnect(peer);
    };
    socket.on('error', onLost).on('close', onLost);
    const tunnel = connectHttp2('http://engine', { createConnection: () => socket });
    tunnel.on('error', ignore);
    // The engine raises the limit for lock waiters; see WaiterStreams.
    tunnel.on('remoteSettings', ({ maxConcurrentStreams = 0 }) => {
      if (maxConcurrentStreams > streamsPerConnectionMax && !session.destroyed)
        session.settings({ maxConcurrentStreams });
    });
    session.once('close', () => tunnel.destroy());
    this.#sessions.set(session, { tunnel, upstreams });
    return { tunnel, upstreams };
  }

  #open(peer: string, protocol: TunnelHeader['protocol']): Socket {
    const { port, secret } = this.#address;
    const socket = connect({
      port,
      host: '127.0.0.1',
      noDelay: true,
      allowHalfOpen: protocol === 'http1',
    });
    const header: TunnelHeader = { secret, protocol, ...this.#clientOf(peer) };
    socket.write(`${JSON.stringify(header)}\n`);
    return socket;
  }
}

interface Http2Tunnel {
  readonly tunnel: ClientHttp2Session;
  readonly upstreams: Set<ClientHttp2Stream>;
}

/** Identifies a client connection by `address:port`. */
type ClientOf = (peer: string) => Pick<TunnelHeader, 'connection' | 'proof'>;

function ignore(): void {}

/** Relays a request's body to the engine, and the response or a reset to the client. */
function relay(stream: ServerHttp2Stream, upstream: ClientHttp2Stream): void {
  let trailers = {};
  upstream.on('error', ignore);
  upstream.on('continue', () => {
    if (!stream.closed && !stream.destroyed) stream.additionalHeaders({ ':status': 100 });
  });
  upstream.on('response', (headers, flags) => {
    if (stream.closed || stream.destroyed) return;
    const endStream = (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0;
    stream.respond(headers, { endStream, waitForTrailers: !endStream });
    if (!endStream) upstream.pipe(stream);
  });
  upstream.on('trailers', (headers) => {
    trailers = headers;
  });
  stream.on('wantTrailers', () => stream.sendTrailers(trailers));
  upstream.on('close', () => {
    if (upstream.rstCode !== 0) stream.close(upstream.rstCode);
  });
  // Node also emits `end` after RST_STREAM(NO_ERROR).
  stream.on('end', () => stream.aborted || upstream.end());
  stream.pipe(upstream, { end: false });
}
