import { connect, createServer, type Server, type Socket } from 'node:net';
import type { Clock } from '../runtime/clock.ts';
import { HeldPipe, type LinkConditions } from './held-pipe.ts';

/** The host of all test nodes and proxies. */
export const loopback = '127.0.0.1';

interface Connection {
  readonly sockets: readonly [Socket, Socket];
  readonly pipes: readonly [HeldPipe, HeldPipe];
}

/** A TCP proxy that can delay, stall, reset and refuse connections. */
export class ProxiedLink {
  /** The port on which the target node currently listens. */
  targetPort: number;
  targetHost: string = loopback;
  readonly #clock: Clock;
  readonly #server: Server;
  readonly #connections = new Set<Connection>();
  /** From the connecting node to the listening one. */
  readonly forward: LinkConditions = { isHeld: false, delayMs: 0 };
  readonly backward: LinkConditions = { isHeld: false, delayMs: 0 };
  /** Whether connections are refused. */
  isRefusing = false;

  constructor(clock: Clock, targetPort: number) {
    this.#clock = clock;
    this.targetPort = targetPort;
    this.#server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  }

  /** Listens on a port, by default a free one, and returns it. */
  listen(port = 0): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ port, host: loopback, exclusive: true }, () => {
        const address = this.#server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : 0);
      });
    });
  }

  /** Applies changes to `forward` and `backward` to the open connections. */
  pump(): void {
    for (const { pipes } of this.#connections) for (const pipe of pipes) pipe.pump();
  }

  /** Resets all connections and discards their buffered data. */
  reset(): void {
    for (const { sockets, pipes } of this.#connections) {
      for (const pipe of pipes) pipe.close();
      for (const socket of sockets) resetSocket(socket);
    }
    this.#connections.clear();
  }

  close(): void {
    this.#server.close();
    this.reset();
  }

  #accept(downstream: Socket): void {
    downstream.on('error', () => undefined);
    if (this.isRefusing) {
      resetSocket(downstream);
      return;
    }
    const upstream = connect({ host: this.targetHost, port: this.targetPort, noDelay: true });
    upstream.on('error', () => downstream.destroy());
    const pipes = [
      new HeldPipe(this.#clock, downstream, upstream, this.forward),
      new HeldPipe(this.#clock, upstream, downstream, this.backward),
    ] as const;
    const connection = { sockets: [downstream, upstream], pipes } as const;
    this.#connections.add(connection);
    const forget = () => {
      if (downstream.destroyed && upstream.destroyed) this.#connections.delete(connection);
    };
    downstream.on('close', forget);
    upstream.on('close', forget);
  }
}

/**
 * A socket that is already ending cannot be reset: Node.js would neither reset nor close it, and
 * the process could not exit. One that is still connecting has nothing to reset.
 */
function resetSocket(socket: Socket): void {
  if (socket.connecting || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
