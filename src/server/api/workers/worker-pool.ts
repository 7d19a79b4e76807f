/**
 * Lets a node use several cores: HTTP/2 dominates the cost of a unary call.
 *
 * With `node:cluster`, the port would close when the last worker exits. Here the **engine**, the node's
 * main process, accepts each connection and passes the socket to the worker with the fewest, and serves
 * clients itself while none is running. Workers forward simple unary calls in batched frames, and
 * everything else through **tunnels**: loopback connections to a {@link TunnelPort}.
 *
 * Invariant: both paths reach the same handlers, which keeps authorization, limits and metrics in
 * one process. See docs/adr/0020-worker-processes.md.
 */

import type { Socket } from 'node:net';
import type { ClientConnection } from '../../../model/client-connection.ts';
import { sleep } from '../../../runtime/clock.ts';
import type { Random } from '../../../runtime/random.ts';
import { encodeIdentity, type TlsIdentity } from '../../../tls/tls-identity.ts';
import type { PortTls } from '../request/tls-sockets.ts';
import { TunnelPort } from './tunnel-port.ts';
import type { TunnelAddress, TunnelHeader } from './worker-messages.ts';
import { WorkerProcess, type WorkerProcessComponents } from './worker-process.ts';

/** Dependencies of the worker pool. */
export interface WorkerPoolComponents extends WorkerProcessComponents {
  readonly random: Random;
  /** The quota for unread responses in workers, divided equally among them. */
  readonly responseBytesMax: number;
  readonly tls: PortTls | undefined;
  /** Serves a tunnel opened by a worker. */
  readonly onTunnel: (
    socket: Socket,
    protocol: TunnelHeader['protocol'],
    connection: ClientConnection,
  ) => void;
}

/** Restart delay after a worker exits before becoming ready. */
const restartMs = 1_000;

/** Worker processes that offload TLS and HTTP/2 from the engine's thread. */
export class WorkerPool {
  readonly #components: WorkerPoolComponents;
  readonly #count: number;
  readonly #tunnels: TunnelPort;
  readonly #running = new Set<WorkerProcess>();
  #address: TunnelAddress | undefined;
  #nextWorkerId = 0;
  #isStopped = false;
  /** Whether the last worker to exit never became ready. */
  #isFailing = false;
  #identity: TlsIdentity | undefined;
  #pem = '';
  #onAllExited: () => void = () => undefined;

  constructor(components: WorkerPoolComponents, count: number) {
    this.#components = components;
    this.#count = count;
    this.#tunnels = new TunnelPort(components, (socket, head) => this.#acceptTunnel(socket, head));
  }

  /** Spawns the workers. Connections queue until they are ready. */
  async start(): Promise<void> {
    this.#address = await this.#tunnels.listen();
    for (let index = 0; index < this.#count; index++) this.#spawn();
  }

  /** Resolves when every worker is ready or has exited. */
  async begun(): Promise<void> {
    await Promise.all([...this.#running].map(({ begun }) => begun));
  }

  /** Client connections across all workers. */
  get connections(): number {
    return [...this.#running].reduce((sum, worker) => sum + worker.sockets, 0);
  }

  /** Passes an unread socket to a worker. Returns false if none is available. */
  take(socket: Socket): boolean {
    // A starting worker queues sockets in its IPC channel. Skip it if startups are failing.
    const available = [...this.#running].filter(
      ({ isConnected, isReady }) => isConnected && (isReady || !this.#isFailing),
    );
    const [worker] = available.sort((one, other) => one.sockets - other.sockets);
    if (worker === undefined || this.#isStopped) return false;
    worker.take(socket, this.#newestPem());
    return true;
  }

  /** Waits for the workers to exit. They abort calls that are still open after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopped = true;
    const ended = new Promise<void>((resolve) => {
      this.#onAllExited = resolve;
    });
    for (const worker of this.#running) worker.send({ kind: 'stop', graceMs });
    const limit = this.#components.clock.schedule(graceMs + exitMsMax, () => this.kill());
    if (this.#running.size > 0) await ended;
    limit.cancel();
    this.#tunnels.close();
  }

  kill(): void {
    this.#isStopped = true;
    this.#tunnels.close();
    for (const worker of this.#running) worker.kill();
  }

  #spawn(): void {
    const { logger, clock, tls, methods } = this.#components;
    const tunnel = this.#address;
    if (this.#isStopped || tunnel === undefined) return;
    const pem = this.#newestPem();
    const startup = {
      workerId: this.#nextWorkerId++,
      paths: [...methods.keys()],
      tunnel,
      responseBytesMax: this.#components.responseBytesMax / this.#count,
      tls: tls && { pem, isRequired: tls.isRequired },
    };
    const worker = new WorkerProcess(this.#components, startup, (how) => {
      this.#running.delete(worker);
      if (this.#isStopped) {
        if (this.#running.size === 0) this.#onAllExited();
        return;
      }
      logger.warn('worker process exited; starting a replacement', { how });
      this.#isFailing = !worker.isReady;
      if (worker.isReady) this.#spawn();
      else void sleep(clock, restartMs).then(() => this.#spawn());
    });
    this.#running.add(worker);
  }

  #acceptTunnel(socket: Socket, header: TunnelHeader): void {
    const worker = [...this.#running].find(({ id }) => id === header.workerId);
    const connection = worker?.connectionFor(header.connection);
    if (connection === undefined) return void socket.destroy();
    connection.addTunnel(socket);
    this.#components.onTunnel(socket, header.protocol, connection);
  }

  /** The node's current TLS identity as PEM; empty without TLS. */
  #newestPem(): string {
    const identity = this.#components.tls?.identity.current;
    if (identity !== undefined && identity !== this.#identity) {
      this.#pem = encodeIdentity(identity);
      this.#identity = identity;
    }
    return this.#pem;
  }
}

/** Workers are killed this long after the grace period. */
const exitMsMax = 500;
