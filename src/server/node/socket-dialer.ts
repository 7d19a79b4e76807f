import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { formatHostPort, type NodeAddress } from '../../model/node-address.ts';
import type { Clock } from '../../runtime/clock.ts';
import { lookupMsMax } from '../../runtime/grpc-resolver.ts';
import { systemResolver } from '../../runtime/host-resolver.ts';
import type { Logger } from '../../runtime/logger.ts';
import { connectionProblem } from '../../wire/transport-failure.ts';
import { detectProtocol, peerAlpn, peerPreface } from '../api/detect-protocol.ts';
import { decodeResponseFrame, encodeRequestFrame } from '../peers/codecs/frame-codec.ts';
import type {
  DialHandlers,
  FrameChannel,
  FrameDialer,
  RequestFrame,
  ResponseFrame,
} from '../peers/codecs/frames.ts';
import type { PeerIdentity } from './peer-identity.ts';
import { GrpcDialer } from './peer-stream.ts';
import { SocketChannel } from './socket-channel.ts';

interface DialerComponents {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Without it, links use plaintext. */
  readonly identity: PeerIdentity | undefined;
}

type Endpoint = Pick<NodeAddress, 'host' | 'port'>;

/**
 * Dials one peer on a TCP or TLS socket, and falls back to gRPC unless the peer returns the preface.
 * Older nodes, client ports and HTTP/2 proxies reject the preface at once.
 *
 * Every attempt starts with a socket, so an upgraded peer gets one as soon as it is back. Silence
 * and failures to connect cause no fallback, or a peer that recovers could be left on gRPC.
 */
export class SocketDialer implements FrameDialer {
  readonly #components: DialerComponents;
  readonly #peer: string;
  readonly #address: () => Endpoint;
  readonly #grpc: GrpcDialer;
  /** The transport on which the peer last responded. */
  #transport: 'socket' | 'gRPC' = 'socket';

  /** @param address returns the current address of the peer port. */
  constructor(components: DialerComponents, peer: string, address: () => Endpoint) {
    this.#components = components;
    this.#peer = peer;
    this.#address = address;
    const credentials = components.identity?.credentialsFor(peer);
    this.#grpc = new GrpcDialer(() => formatHostPort(address()), credentials);
  }

  dial(handlers: DialHandlers): FrameChannel<RequestFrame> {
    const attempt = new AbortController();
    /** The handshake frames that wait for the choice of transport. */
    const queued: RequestFrame[] = [];
    let channel: FrameChannel<RequestFrame> | undefined;
    const onConnected = (socket: Socket): void => {
      socket.write(peerPreface);
      detectProtocol(this.#components.clock, socket, (protocol) => {
        if (attempt.signal.aborted) return;
        channel =
          protocol === 'peer' ? this.#open(socket, handlers) : this.#fallBack(socket, handlers);
        for (const frame of queued.splice(0)) channel.send(frame);
      });
    };
    this.#connect(this.#address(), attempt.signal).then(onConnected, ({ message }: Error) => {
      if (!attempt.signal.aborted) handlers.onClosed(connectionProblem(message));
    });
    return {
      send: (frame) => {
        if (channel === undefined) queued.push(frame);
        return channel?.send(frame) ?? true;
      },
      // Does not wait for unsent frames, because the link has already failed their requests.
      close: () => {
        channel?.close();
        attempt.abort();
      },
    };
  }

  /** Opens a connection that `signal` destroys. @throws Error with a message suitable for users. */
  async #connect({ host, port }: Endpoint, signal: AbortSignal): Promise<Socket> {
    const sockets: Socket[] = [];
    const destroyAllBut = (kept?: Socket): void => {
      for (const socket of sockets) if (socket !== kept) socket.destroy();
    };
    signal.addEventListener('abort', () => destroyAllBut());
    const addresses = await systemResolver.resolve(host, lookupMsMax);
    signal.throwIfAborted();
    // Node's own address selection abandons an address after 250 ms, too soon for a distant peer.
    sockets.push(
      ...addresses.map(({ address }) => connect({ host: address, port, noDelay: true })),
    );
    const first = await Promise.any(sockets.map(connected)).catch(({ errors }: AggregateError) =>
      Promise.reject(errors.at(-1)),
    );
    destroyAllBut(first);
    const target = { node: this.#peer, serverName: host, protocols: [peerAlpn] };
    const socket = (await this.#components.identity?.secure(first, target)) ?? first;
    sockets.unshift(socket);
    if (signal.aborted) destroyAllBut();
    signal.throwIfAborted();
    return socket;
  }

  #open(socket: Socket, handlers: DialHandlers): FrameChannel<RequestFrame> {
    const channel = new SocketChannel(socket, encodeRequestFrame, decodeResponseFrame);
    channel.start(this.#loggingChanges('socket', handlers));
    return channel;
  }

  #fallBack(socket: Socket, handlers: DialHandlers): FrameChannel<RequestFrame> {
    socket.destroy();
    handlers.onFallback?.();
    return this.#grpc.dial(this.#loggingChanges('gRPC', handlers));
  }

  /** Logs a change of transport once the peer responds on the new one. */
  #loggingChanges(transport: 'socket' | 'gRPC', handlers: DialHandlers): DialHandlers {
    const onFrame = (frame: ResponseFrame): void => {
      if (this.#transport !== transport) {
        this.#transport = transport;
        this.#components.logger.info('peer link changed transport', {
          peer: this.#peer,
          transport,
        });
      }
      handlers.onFrame(frame);
    };
    return { ...handlers, onFrame };
  }
}

async function connected(socket: Socket): Promise<Socket> {
  // The socket may fail while it has no other listener.
  await once(
    socket.on('error', () => undefined),
    'connect',
  );
  return socket;
}
