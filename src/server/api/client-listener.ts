import { createServer, type Server as HttpServer, type RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { type ConnectionInjector, type Server, ServerCredentials } from '@grpc/grpc-js';
import { QuorateError } from '../../base/quorate-error.ts';
import { formatHostPort } from '../../model/node-address.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { systemResolver } from '../../runtime/host-resolver.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Proof } from '../../tls/proof.ts';
import { detectProtocol, type Protocol } from './detect-protocol.ts';
import { httpIdleMsMax } from './http2-keepalive.ts';
import { type Http2RouterComponents, routeHttp2Streams } from './http2-router.ts';
import { listenAddresses } from './listen-addresses.ts';
import { peerOf } from './request/peer-of.ts';
import { answerWithoutTls, TlsSockets } from './request/tls-sockets.ts';
import type { Tunnels } from './workers/tunnels.ts';
import type { PassingClient } from './workers/worker-pool.ts';

/**
 * One port for gRPC, HTTP/1.1, HTTP/2 and TLS: the first bytes of a connection decide who gets it, and
 * after that nothing of ours stands in its way.
 *
 * It knows every socket, so that it can end them all. (gRPC's own `forceShutdown` ends none while
 * channelz is off.)
 */
export interface ClientListenerComponents extends Http2RouterComponents {
  /** Has a process of its own serve a new connection, if there is one. @returns whether there is. */
  readonly handOn?: (socket: Socket) => boolean;
  readonly logger: Logger;
  /** How many connections it takes at a time; without it, as many as the system allows. */
  readonly connectionsMax?: number;
  /** Whether to serve whoever is at the other end of a TLS connection; everybody without it. */
  readonly admits?: (proof: Proof, peer: string) => boolean;
}

/**
 * When the system asks a silent client whether it is still there. Who watches over HTTP/1.1 says nothing, and one
 * that lost its network would stay connected for ever.
 */
const probeAfterMs = 60_000;
/** How often a stop looks for connections that have nothing more to do. */
const idleCheckMs = 50;

export class ClientListener {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #connectionsMax: number;
  readonly #grpc: Server;
  readonly #onRequest: RequestListener;
  readonly #tunnels: Tunnels | undefined;
  readonly #handOn: ClientListenerComponents['handOn'];
  readonly #injector: ConnectionInjector;
  readonly #tls: TlsSockets | undefined;
  /** Hands a connection to a server that listens. */
  #serveHttp1: ((socket: Socket) => void) | undefined;
  readonly #listeners: HttpServer[] = [];
  readonly #sockets = new Set<Socket>();
  /** Those that doors have opened for their clients. */
  readonly #passed = new Set<Socket>();
  readonly #stopped = new AbortController();
  #isFull = false;
  /** The sockets that have not said yet what they speak. */
  readonly #undecided = new Set<Socket>();

  constructor(given: ClientListenerComponents) {
    const { tls, admits = () => true } = given;
    const components = { ...given, onRequest: secureOnly(given) };
    const { clock, logger, server, onRequest } = components;
    this.#clock = clock;
    this.#logger = logger;
    this.#connectionsMax = components.connectionsMax ?? Number.POSITIVE_INFINITY;
    this.#grpc = server;
    this.#onRequest = onRequest;
    this.#tunnels = given.tunnels;
    this.#handOn = given.handOn;
    this.#injector = server.createConnectionInjector(ServerCredentials.createInsecure());
    routeHttp2Streams(components);
    this.#tls =
      tls &&
      new TlsSockets(tls, (socket, proof) => {
        if (!admits(proof, peerOf(socket))) socket.destroy();
        else this.#serve(socket.alpnProtocol === 'h2' ? 'http2' : 'http1', socket);
      });
  }

  /** Who is at the other end of a TLS connection, given as `address:port`. */
  proofOf(peer: string): Proof | undefined {
    return this.#tls?.proofOf(peer);
  }

  /** How many clients are connected, without those of the doors. */
  get connections(): number {
    return this.#sockets.size - this.#passed.size;
  }

  /**
   * Listens on every address of this machine that a host has. @returns the port, which is a free one
   * if 0 was asked for.
   *
   * @param advice what to do if the port is taken, after "Stop what runs there, or".
   * @throws QuorateError CONFIGURATION if it cannot listen.
   */
  async listen(host: string, port: number, advice: string): Promise<number> {
    const address = formatHostPort({ host, port });
    const components = { clock: this.#clock, logger: this.#logger, resolver: systemResolver };
    const ips = await listenAddresses(components, host, this.#stopped.signal);
    if (ips.length === 0) return port;
    try {
      let bound: number | undefined;
      let missing: unknown;
      for (const ip of ips) {
        try {
          bound = await this.#listenOn(ip, bound ?? port);
        } catch (error: unknown) {
          // Many machines without IPv6 still know an address of it for localhost.
          if (!isElsewhere(error)) throw error;
          missing = error;
        }
      }
      if (bound === undefined) throw missing;
      return bound;
    } catch (error: unknown) {
      for (const listener of this.#listeners) listener.close();
      const message = `cannot listen on ${address}: it is in use or not an address of this machine. Stop what runs there, or ${advice}`;
      throw new QuorateError('CONFIGURATION', { address }, message, { cause: error });
    }
  }

  /** Serves a new connection. */
  take(socket: Socket): void {
    if (!this.#admit(socket)) return;
    this.#undecided.add(socket);
    detectProtocol(this.#clock, socket, (protocol) => {
      this.#undecided.delete(socket);
      if (protocol === undefined) return;
      if (protocol === 'tls' && this.#tls !== undefined) this.#tls.take(socket);
      else this.#serve(protocol, socket);
    });
  }

  /** Serves a connection that a door passes on, as if the client itself had made it. */
  takePassed(socket: Socket, client: PassingClient): void {
    if (!this.#admit(socket)) return;
    this.#passed.add(socket);
    socket.once('close', () => this.#passed.delete(socket));
    const [, host, port] = /^(.*):(\d+)$/.exec(client.peer) ?? [];
    Object.defineProperties(socket, {
      remoteAddress: { value: host },
      remotePort: { value: Number(port) },
      encrypted: { value: client.proof !== undefined },
    });
    this.#serve(client.protocol, socket);
  }

  /** Takes no more connections; settles when all calls are answered, or cut off after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#stopped.abort();
    for (const listener of this.#listeners) listener.close();
    for (const socket of this.#undecided) socket.destroy();
    const force = this.#clock.schedule(graceMs, () => this.#destroyAll());
    await new Promise<void>((resolve) => this.#grpc.tryShutdown(() => resolve()));
    while (this.#sockets.size > 0) {
      // One that was busy when its server closed would stay for its keep-alive time.
      for (const listener of this.#listeners) listener.closeIdleConnections();
      await sleep(this.#clock, idleCheckMs);
    }
    force.cancel();
  }

  /** Ends everything at once, as the death of the process would. */
  kill(): void {
    this.#stopped.abort();
    for (const listener of this.#listeners) listener.close();
    this.#destroyAll();
    this.#grpc.forceShutdown();
  }

  /** Ends the connections of clients, given as `address:port`. */
  cutOff(peers: ReadonlySet<string>): void {
    for (const socket of this.#sockets) {
      if (peers.has(peerOf(socket))) socket.destroy();
    }
  }

  /** @returns whether there was room for one more connection. */
  #admit(socket: Socket): boolean {
    if (this.#sockets.size >= this.#connectionsMax) {
      this.#turnAway(socket);
      return false;
    }
    this.#isFull = false;
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    return true;
  }

  #destroyAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #listenOn(ip: string, port: number): Promise<number> {
    // It must listen itself: a server that is only handed connections never starts its timers, and
    // a client that sends half a request would stay for ever.
    const options = {
      keepAlive: true,
      keepAliveInitialDelay: probeAfterMs,
      keepAliveTimeout: httpIdleMsMax,
    };
    const listener = createServer(options, this.#onRequest).on('checkContinue', this.#onRequest);
    const [serveHttp1] = listener.listeners('connection') as ((socket: Socket) => void)[];
    listener.removeAllListeners('connection');
    listener.on('connection', (socket) => {
      if (this.#handOn?.(socket) !== true) this.take(socket);
    });
    // What has been read of a connection could not be handed on.
    if (this.#handOn !== undefined) Object.assign(listener, { pauseOnConnect: true });
    this.#listeners.push(listener);
    return new Promise((resolve, reject) => {
      listener.once('error', reject);
      listener.listen(port, ip, () => {
        this.#serveHttp1 ??= (socket) => serveHttp1?.call(listener, socket);
        listener.off('error', reject).on('error', (error) => {
          this.#logger.warn('cannot take a connection', { reason: error.message });
        });
        const address = listener.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  #serve(protocol: Protocol, socket: Socket): void {
    if (protocol !== 'http2') {
      return this.#tunnels ? this.#tunnels.takeSocket(socket) : this.#serveHttp1?.(socket);
    }
    // An HTTP server leaves this on, and a client that is gone would stay connected.
    socket.allowHalfOpen = false;
    this.#injector.injectConnection(socket);
  }

  #turnAway(socket: Socket): void {
    socket.destroy();
    if (this.#isFull) return;
    this.#isFull = true;
    const sentence =
      'no more connections are taken: raise the limit of open files, or find out who needs so many';
    this.#logger.warn(sentence, { connections: this.#sockets.size });
  }
}

function isElsewhere(error: unknown): boolean {
  const { code = '' } = error as NodeJS.ErrnoException;
  return ['EADDRNOTAVAIL', 'EAFNOSUPPORT'].includes(code);
}

/** Sends those away who come without TLS where they must not. */
function secureOnly({ onRequest, tls }: ClientListenerComponents): RequestListener {
  if (tls?.isRequired !== true) return onRequest;
  return (request, response) => {
    if ('encrypted' in request.socket && request.socket.encrypted) onRequest(request, response);
    else answerWithoutTls(request, response);
  };
}
