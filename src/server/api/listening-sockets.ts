import cluster from 'node:cluster';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { assert } from '../../base/assert.ts';
import { headerBytesMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { formatEndpoint, formatHostPort } from '../../model/node-address.ts';
import type { Clock } from '../../runtime/clock.ts';
import { systemResolver } from '../../runtime/host-resolver.ts';
import type { Logger } from '../../runtime/logger.ts';
import { RepeatedWarnings } from '../../runtime/repeated-warnings.ts';
import { httpIdleMsMax } from './http2-keepalive.ts';
import {
  bindAll,
  isAddressUnavailable,
  listenAddresses,
  probeBind,
  unavailableAdvice,
} from './listen-addresses.ts';

/** Sees each IP address that has been bound. @throws QuorateError to close the port again. */
export type AddressCheck = (ip: string) => void;

interface ListeningComponents {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onConnection: (socket: Socket) => void;
  /** Handles the requests of connections passed to `serveHttp1`. */
  readonly onRequest: RequestListener;
  /** Required to pass a socket to another process, which would not receive bytes already read. */
  readonly pauseOnConnect: boolean;
}

/**
 * Idle time before TCP keepalive probes start. A watcher on HTTP/1.1 sends nothing, so without
 * probes its connection would stay open forever after a network failure.
 */
const probeAfterMs = 60_000;
/** Not a warning, because a reload shares the port on purpose. */
const sharedPortNotice = 'port is already in use: except in a reload, give each node its own ports';

/**
 * Binds one port on every address of a host. Each socket belongs to an HTTP server, because Node
 * enforces request timeouts only on a server that listens itself.
 */
export class ListeningSockets {
  readonly #components: ListeningComponents;
  readonly #listeners: Server[] = [];
  readonly #closed = new AbortController();
  #serveHttp1: ((socket: Socket) => void) | undefined;

  constructor(components: ListeningComponents) {
    this.#components = components;
  }

  /** Returns the bound port. @throws QuorateError CONFIGURATION, ending with `advice`. */
  async listen(host: string, port: number, advice: string, check?: AddressCheck): Promise<number> {
    const address = formatHostPort({ host, port });
    const components = { ...this.#components, resolver: systemResolver };
    const ips = await listenAddresses(components, host, this.#closed.signal);
    if (ips.length === 0) return port;
    // Under Node's cluster module, the primary shares each port that is not exclusive, even port 0. It must
    // still bind a fixed port: supervisors rely on that for reloads and for privileged ports.
    const exclusive = port === 0;
    try {
      let bound = port;
      await bindAll(ips, async (ip) => {
        if (cluster.isWorker && !exclusive && (await probeBind(ip, port)).code === 'EADDRINUSE')
          this.#components.logger.info(sharedPortNotice, { address });
        const info = await this.#listenOn(ip, bound, exclusive);
        check?.(info.address);
        bound = info.port;
      });
      return bound;
    } catch (error: unknown) {
      for (const listener of this.#listeners) listener.close();
      if (error instanceof QuorateError) throw error;
      const message = isAddressUnavailable(error)
        ? `cannot listen on ${formatEndpoint({ host, port, ips })}: ${unavailableAdvice}`
        : `cannot listen on ${address}: it is in use or reserved. Stop the process that uses it, or ${advice}`;
      throw new QuorateError('CONFIGURATION', { address }, message, { cause: error });
    }
  }

  serveHttp1(socket: Socket): void {
    this.#serveHttp1?.(socket);
  }

  /** Stops accepting connections, and aborts a `listen` that is still resolving the host. */
  close(): void {
    this.#closed.abort();
    for (const listener of this.#listeners) listener.close();
  }

  closeIdleConnections(): void {
    for (const listener of this.#listeners) listener.closeIdleConnections();
  }

  #listenOn(ip: string, port: number, exclusive: boolean): Promise<Omit<AddressInfo, 'family'>> {
    const { onConnection, onRequest, pauseOnConnect } = this.#components;
    const warnings = new RepeatedWarnings(this.#components);
    const options = {
      keepAlive: true,
      keepAliveInitialDelay: probeAfterMs,
      keepAliveTimeout: httpIdleMsMax,
      maxHeaderSize: headerBytesMax,
    };
    const listener = createServer(options, onRequest).on('checkContinue', onRequest);
    const [serveHttp1] = listener.listeners('connection') as ((socket: Socket) => void)[];
    assert(serveHttp1 !== undefined, 'the HTTP server of Node.js has a connection listener');
    listener.removeAllListeners('connection');
    listener.on('connection', onConnection);
    Object.assign(listener, { pauseOnConnect });
    this.#listeners.push(listener);
    return new Promise((resolve, reject) => {
      listener.once('error', reject);
      listener.listen({ port, host: ip, exclusive }, () => {
        this.#serveHttp1 ??= (socket) => serveHttp1.call(listener, socket);
        listener.off('error', reject).on('error', (error) => {
          warnings.warn('cannot accept a connection', { reason: error.message });
        });
        const address = listener.address();
        resolve(typeof address === 'object' && address !== null ? address : { address: ip, port });
      });
    });
  }
}
