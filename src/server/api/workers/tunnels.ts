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
import { peerOf } from '../request/peer-of.ts';
import type { TunnelAddress, TunnelHeader } from './worker-messages.ts';

/**
 * A door's way to pass on what it does not answer itself. Each client has a connection of its own to the engine,
 * which then sees as many clients as there are, with their limits and certificates.
 */
export class Tunnels {
  readonly #address: TunnelAddress;
  readonly #clientOf: ClientOf;
  readonly #sessions = new WeakMap<Http2Session, ClientHttp2Session>();

  constructor(address: TunnelAddress, clientOf: ClientOf) {
    this.#address = address;
    this.#clientOf = clientOf;
  }

  /** Passes on all that a client says over HTTP/1.1. */
  takeSocket(socket: Socket): void {
    const tunnel = this.#open(peerOf(socket), 'http1');
    for (const [from, to] of [
      [socket, tunnel],
      [tunnel, socket],
    ] as const) {
      from.pipe(to);
      from.on('error', ignore).on('close', () => to.destroySoon());
    }
  }

  /** Passes on one stream of HTTP/2. */
  takeStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    stream.on('error', ignore);
    const { session } = stream;
    if (session === undefined || stream.destroyed) return;
    try {
      const passed = this.#sessionFor(session).request(headers, {
        endStream: stream.endAfterHeaders,
      });
      join(stream, passed);
    } catch {
      // The engine is stopping, or no client of HTTP/2 may send such headers.
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
    }
  }

  #sessionFor(session: Http2Session): ClientHttp2Session {
    const known = this.#sessions.get(session);
    if (known !== undefined && !known.closed && !known.destroyed) return known;
    const socket = this.#open(peerOf(session.socket), 'http2');
    const tunnel = connectHttp2('http://engine', { createConnection: () => socket });
    tunnel.on('error', ignore);
    session.once('close', () => tunnel.destroy());
    this.#sessions.set(session, tunnel);
    return tunnel;
  }

  #open(peer: string, protocol: TunnelHeader['protocol']): Socket {
    const { port, secret } = this.#address;
    const socket = connect({
      port,
      host: '127.0.0.1',
      noDelay: true,
      allowHalfOpen: protocol === 'http1',
    });
    const head: TunnelHeader = { secret, protocol, ...this.#clientOf(peer) };
    socket.write(`${JSON.stringify(head)}\n`);
    return socket;
  }
}

/** Finds out whose connection it is, by its `address:port`. */
type ClientOf = (peer: string) => Pick<TunnelHeader, 'connection' | 'proof'>;

function ignore(): void {}

/** Has the engine answer a client's stream by another one. */
function join(stream: ServerHttp2Stream, passed: ClientHttp2Stream): void {
  let trailers = {};
  passed.on('error', ignore);
  passed.on('continue', () => {
    if (!stream.closed && !stream.destroyed) stream.additionalHeaders({ ':status': 100 });
  });
  passed.on('response', (headers, flags) => {
    if (stream.closed || stream.destroyed) return;
    const endStream = (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0;
    stream.respond(headers, { endStream, waitForTrailers: !endStream });
    if (!endStream) passed.pipe(stream);
  });
  passed.on('trailers', (headers) => {
    trailers = headers;
  });
  stream.on('wantTrailers', () => stream.sendTrailers(trailers));
  passed.on('close', () => {
    if (passed.rstCode !== 0) stream.close(passed.rstCode);
  });
  stream.on('close', () => passed.close(stream.rstCode));
  stream.pipe(passed);
}
