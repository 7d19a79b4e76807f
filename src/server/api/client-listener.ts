/**
 * Accepts the connections of one port, and hands each to the server for its protocol.
 *
 *     first bytes       served by
 *     HTTP/2 preface    the gRPC server; `http2-router.ts` diverts the streams that are not gRPC
 *     HTTP/1.1          the HTTP server in ListeningSockets
 *     peer preface      `servePeer`: a link from another node, which does not use HTTP
 *     TLS handshake     TlsSockets, and then one of the above, as negotiated by ALPN
 *
 * The class has three uses, which differ in their optional components:
 *
 * - **The client port** of a node. If the node has worker processes, `passToWorker` gives them the new
 *   connections.
 * - **A worker process.** It does not listen, and receives its connections through `take`. It decodes
 *   TLS and HTTP/2, but the node's main process executes every request. Streaming calls and HTTP
 *   requests get there through a **tunnel**, a loopback connection that stands for one client. The
 *   worker opens it with `tunnels`, and the main process serves it with `acceptTunnel`.
 * - **The peer port** of a node, which sets `servePeer` and `admits` to require a node's certificate.
 *
 * Before a socket is served as HTTP, the listener binds it to a `ClientConnection`, from which each
 * request takes its certificate. A tunnel is bound to the connection of the client that it stands for.
 */

import type { RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { type ConnectionInjector, type Server, ServerCredentials } from '@grpc/grpc-js';
import { ChurnMap } from '../../base/churn-map.ts';
import type { ClientConnection } from '../../model/client-connection.ts';
import type { Proof } from '../../model/proof.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import type { Logger } from '../../runtime/logger.ts';
import { RepeatedWarnings } from '../../runtime/repeated-warnings.ts';
import type { OverloadListener } from '../status/recent-refusals.ts';
import { detectProtocol, type Protocol, peerAlpn } from './detect-protocol.ts';
import { httpIdleMsMax } from './http2-keepalive.ts';
import { type Http2RouterComponents, routeHttp2Streams } from './http2-router.ts';
import { type AddressCheck, ListeningSockets } from './listening-sockets.ts';
import { bindConnection, connectionOf, SocketConnection } from './request/socket-connection.ts';
import { redirectToHttps, TlsSockets } from './request/tls-sockets.ts';
import type { Tunnels } from './workers/tunnels.ts';

/** Dependencies and limits of a listener. */
export interface ClientListenerComponents extends Http2RouterComponents {
  /** Passes a new connection to a worker process. Returns false if none is available. */
  readonly passToWorker?: (socket: Socket) => boolean;
  readonly logger: Logger;
  /** Limit on concurrent connections; unlimited by default. */
  readonly connectionsMax?: number;
  /** Called for each connection that is refused at that limit. */
  readonly onOverload?: OverloadListener;
  /** Decides whether to serve a TLS connection after its handshake; all are served by default. */
  readonly admits?: (connection: ClientConnection) => boolean;
  /** Called before the first HTTP request of a connection that this process accepted. */
  readonly onConnection?: (socket: Socket, connection: ClientConnection) => void;
  /**
   * Serves a peer link on a socket. By default such a connection is closed, and the caller falls back
   * to gRPC.
   */
  readonly servePeer?: (socket: Socket, connection: ClientConnection) => void;
}

/** How often a graceful stop closes idle connections. */
const idleCheckMs = 50;

/**
 * Owns the sockets of one port. Once a connection's protocol is known, its server reads the socket
 * directly.
 *
 * The listener tracks every socket in order to close it: gRPC's `forceShutdown` closes none while
 * channelz is disabled.
 */
export class ClientListener {
  readonly #clock: Clock;
  readonly #warnings: RepeatedWarnings;
  readonly #connectionsMax: number;
  readonly #onOverload: OverloadListener | undefined;
  readonly #grpc: Server;
  /** Set only in a worker process. */
  readonly #tunnelsToMain: Tunnels | undefined;
  /** Gives the gRPC server a socket that it did not accept itself. */
  readonly #injector: ConnectionInjector;
  readonly #tls: TlsSockets | undefined;
  readonly #servePeer: ClientListenerComponents['servePeer'];
  readonly #onConnection: ClientListenerComponents['onConnection'];
  readonly #isTlsRequired: boolean;
  readonly #listening: ListeningSockets;
  /** Every open connection, including tunnels. */
  readonly #sockets = new ChurnMap<Socket, Socket>();
  readonly #tunnelsFromWorkers = new Set<Socket>();
  /** The sockets whose protocol is not yet known. */
  readonly #detecting = new ChurnMap<Socket, Socket>();

  constructor(given: ClientListenerComponents) {
    const { tls, admits = () => true } = given;
    const components = { ...given, onRequest: redirectingPlaintext(given) };
    const { clock, logger, server, onRequest } = components;
    this.#clock = clock;
    this.#warnings = new RepeatedWarnings(components);
    this.#connectionsMax = components.connectionsMax ?? Number.POSITIVE_INFINITY;
    this.#onOverload = given.onOverload;
    this.#grpc = server;
    this.#tunnelsToMain = given.tunnels;
    this.#servePeer = given.servePeer;
    this.#onConnection = given.onConnection;
    this.#isTlsRequired = tls?.isRequired === true;
    this.#listening = new ListeningSockets({
      clock,
      logger,
      onRequest,
      // Bytes that this process has read would be lost to the worker.
      pauseOnConnect: given.passToWorker !== undefined,
      onConnection: (socket) => {
        if (given.passToWorker?.(socket) !== true) this.take(socket);
      },
    });
    // This class terminates TLS, so the gRPC server sees only decrypted streams.
    this.#injector = server.createConnectionInjector(ServerCredentials.createInsecure());
    routeHttp2Streams(components, (session) => {
      const connection = connectionOf(session.socket);
      if (connection instanceof SocketConnection) connection.session = session;
      // This is no warning: Node.js reports grpc-go's normal close with the same error as too many cancelled calls.
      session.on('error', ({ message: reason }) =>
        logger.debug('an HTTP/2 connection failed', { peer: connection.peer, reason }),
      );
    });
    const onSecure = (socket: TLSSocket, proof: Proof): void => {
      const connection = new SocketConnection(socket, proof);
      socket.once('end', () => this.#limitFinalWrites(socket));
      if (!admits(connection)) socket.destroy();
      else if (socket.alpnProtocol === peerAlpn) this.#serveTlsPeerLink(socket, connection);
      else this.#serveClient(socket.alpnProtocol === 'h2' ? 'http2' : 'http1', socket, connection);
    };
    this.#tls = tls && new TlsSockets(tls, onSecure, given.servePeer ? [peerAlpn] : []);
  }

  /** Number of client connections, excluding those served by workers. */
  get connections(): number {
    return this.#sockets.size - this.#tunnelsFromWorkers.size;
  }

  /**
   * Listens on every local address of `host`.
   *
   * @param advice completes "Stop the process that uses it, or" in the error for a port in use.
   * @returns the bound port, which the system chooses if `port` is 0.
   * @throws QuorateError CONFIGURATION
   */
  listen(host: string, port: number, advice: string, check?: AddressCheck): Promise<number> {
    return this.#listening.listen(host, port, advice, check);
  }

  /** Detects the protocol of a new connection, and serves it. */
  take(socket: Socket): void {
    if (!this.#track(socket)) return;
    this.#detecting.set(socket, socket);
    detectProtocol(this.#clock, socket, (protocol) => {
      this.#detecting.delete(socket);
      if (protocol === undefined) return;
      if (protocol === 'tls' && this.#tls !== undefined) this.#tls.take(socket);
      else if (protocol !== 'peer')
        this.#serveClient(protocol, socket, new SocketConnection(socket));
      // A plaintext peer link is refused on a port that serves no peers or requires TLS.
      else if (this.#servePeer === undefined || this.#isTlsRequired) socket.destroy();
      else this.#servePeer(socket, new SocketConnection(socket));
    });
  }

  /** Serves a worker's tunnel as if the client had connected directly. */
  acceptTunnel(socket: Socket, protocol: Protocol, connection: ClientConnection): void {
    if (!this.#track(socket)) return;
    this.#tunnelsFromWorkers.add(socket);
    socket.once('close', () => this.#tunnelsFromWorkers.delete(socket));
    this.#serveHttp(protocol, socket, connection);
  }

  /** Stops accepting connections and waits for open calls, aborting them after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#listening.close();
    for (const socket of this.#detecting.values()) socket.destroy();
    const force = this.#clock.schedule(graceMs, () => this.#destroyAll());
    await new Promise<void>((resolve) => this.#grpc.tryShutdown(() => resolve()));
    while (this.#sockets.size > 0) {
      // A connection that was busy at close would otherwise stay open until its idle timeout.
      this.#listening.closeIdleConnections();
      await sleep(this.#clock, idleCheckMs);
    }
    force.cancel();
  }

  /** Closes all sockets immediately, as a crash would. */
  kill(): void {
    this.#listening.close();
    this.#destroyAll();
    this.#grpc.forceShutdown();
  }

  /** Tracks the socket, or destroys it and returns false at the connection limit. */
  #track(socket: Socket): boolean {
    if (this.#sockets.size >= this.#connectionsMax) {
      this.#rejectOverLimit(socket);
      return false;
    }
    this.#sockets.set(socket, socket);
    socket.once('close', () => this.#sockets.delete(socket));
    return true;
  }

  /**
   * Closes a TLS socket some time after its client has finished sending. If the client resets the
   * connection while the session tickets are being sent, Node.js neither completes nor fails later writes.
   */
  #limitFinalWrites(socket: TLSSocket): void {
    if (socket.destroyed) return;
    const timer = this.#clock.schedule(httpIdleMsMax, () => socket.destroy());
    socket.once('close', () => timer.cancel());
  }

  /** A peer link starts with its preface inside TLS too. Detection consumes that preface. */
  #serveTlsPeerLink(socket: TLSSocket, connection: ClientConnection): void {
    detectProtocol(this.#clock, socket, (protocol) => {
      if (protocol === 'peer') this.#servePeer?.(socket, connection);
      else socket.destroy();
    });
  }

  #destroyAll(): void {
    for (const socket of this.#sockets.values()) socket.destroy();
  }

  #serveClient(protocol: Protocol, socket: Socket, connection: ClientConnection): void {
    this.#onConnection?.(socket, connection);
    this.#serveHttp(protocol, socket, connection);
  }

  /** Anything but HTTP/2 counts as HTTP/1.1, whose parser rejects TLS on a port without it. */
  #serveHttp(protocol: Protocol, socket: Socket, connection: ClientConnection): void {
    bindConnection(socket, connection);
    if (protocol !== 'http2') {
      return this.#tunnelsToMain
        ? this.#tunnelsToMain.proxySocket(socket)
        : this.#listening.serveHttp1(socket);
    }
    // The HTTP server allows half-open sockets, which would outlive a disconnected HTTP/2 client.
    socket.allowHalfOpen = false;
    this.#injector.injectConnection(socket);
  }

  #rejectOverLimit(socket: Socket): void {
    socket.destroy();
    this.#onOverload?.('connections');
    const message =
      'connection limit reached; raise the open file limit or check clients for leaks';
    this.#warnings.warn(message, { connections: this.#sockets.size });
  }
}

/** The HTTP request handler, wrapped to redirect plaintext requests if the port requires TLS. */
function redirectingPlaintext({ onRequest, tls }: ClientListenerComponents): RequestListener {
  if (tls?.isRequired !== true) return onRequest;
  return (request, response) => {
    if (connectionOf(request.socket).proof !== undefined) onRequest(request, response);
    else redirectToHttps(request, response);
  };
}
