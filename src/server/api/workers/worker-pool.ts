import type { Socket } from 'node:net';
import { sleep } from '../../../runtime/clock.ts';
import type { Random } from '../../../runtime/random.ts';
import type { Proof } from '../../../tls/proof.ts';
import { encodeIdentity, type TlsIdentity } from '../../../tls/tls-identity.ts';
import type { PortTls } from '../request/tls-sockets.ts';
import { ClientProofs } from './client-proofs.ts';
import { TunnelPort } from './tunnel-port.ts';
import type { TunnelAddress, TunnelHeader } from './worker-messages.ts';
import { WorkerProcess, type WorkerProcessComponents } from './worker-process.ts';

/**
 * The doors of a node: processes that speak TLS and HTTP/2 with clients, so that the engine's thread is free for
 * the data. The engine accepts each connection and hands its socket to the door with the fewest. So the port
 * is open whatever happens to the doors, and while none of them runs the engine serves clients itself.
 *
 * Plain unary calls come as frames, many in one read; all else comes through a {@link TunnelPort}, as if the client had
 * connected to the engine. Both end in the same handlers, so users, limits and numbers are in one place.
 */
export interface WorkerPoolComponents extends Omit<WorkerProcessComponents, 'proofs'> {
  readonly random: Random;
  readonly tls: PortTls | undefined;
  /** Serves a connection that a door passes on. */
  readonly onTunnel: (socket: Socket, client: PassingClient) => void;
}

/** Whose connection it is. */
export interface PassingClient extends Pick<TunnelHeader, 'protocol' | 'proof'> {
  /** Its `address:port`. */
  readonly peer: string;
}

/** How long after a door that never was ready the next one is started. */
const restartMs = 1_000;

export class WorkerPool {
  readonly #components: WorkerPoolComponents;
  readonly #count: number;
  readonly #tunnels: TunnelPort;
  readonly #running = new Set<WorkerProcess>();
  readonly #proofs = new ClientProofs();
  #address: TunnelAddress | undefined;
  #connections = 0;
  #isOver = false;
  /** Whether the last door that ended had never been ready. */
  #isFailing = false;
  #identity: TlsIdentity | undefined;
  #pem = '';
  #onEnd: () => void = () => undefined;

  constructor(components: WorkerPoolComponents, count: number) {
    this.#components = components;
    this.#count = count;
    this.#tunnels = new TunnelPort(components, (socket, head) => this.#pass(socket, head));
  }

  /** Starts them. Connections wait until they are ready. */
  async start(): Promise<void> {
    this.#address = await this.#tunnels.listen();
    for (let index = 0; index < this.#count; index++) this.#open();
  }

  /** Settles when all are ready, unless some cannot start. */
  async begun(): Promise<void> {
    await Promise.all([...this.#running].map(({ begun }) => begun));
  }

  /** How many clients are connected to them. */
  get connections(): number {
    return [...this.#running].reduce((sum, door) => sum + door.connections, 0);
  }

  /** Hands on a connection of which nothing has been read. @returns whether there is a door for it. */
  take(socket: Socket): boolean {
    // The others wait in the channel of a door that is about to be ready.
    const open = [...this.#running].filter(
      ({ isConnected, isReady }) => isConnected && (isReady || !this.#isFailing),
    );
    const [door] = open.sort((one, other) => one.connections - other.connections);
    if (door === undefined || this.#isOver) return false;
    door.take(socket, this.#connections++, this.#newestPem());
    return true;
  }

  /** What the certificate of a client proves, by its `address:port`. */
  proofOf(peer: string): Proof | undefined {
    return this.#proofs.of(peer);
  }

  cutOff(peers: ReadonlySet<string>): void {
    for (const door of this.#running) door.cutOff(peers);
  }

  /** Settles when all calls are answered, or cut off after `graceMs`, and the doors have ended. */
  async stop(graceMs: number): Promise<void> {
    this.#isOver = true;
    const ended = new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    for (const door of this.#running) door.send({ kind: 'stop', graceMs });
    const limit = this.#components.clock.schedule(graceMs + endMsMax, () => this.kill());
    if (this.#running.size > 0) await ended;
    limit.cancel();
    this.#tunnels.close();
  }

  /** Ends them at once. */
  kill(): void {
    this.#isOver = true;
    this.#tunnels.close();
    for (const door of this.#running) door.kill();
  }

  #open(): void {
    const { logger, clock, tls, methods } = this.#components;
    const tunnel = this.#address;
    if (this.#isOver || tunnel === undefined) return;
    const pem = this.#newestPem();
    const begin = {
      paths: [...methods.keys()],
      tunnel,
      tls: tls && { pem, isRequired: tls.isRequired },
    };
    const components = { ...this.#components, proofs: this.#proofs };
    const door = new WorkerProcess(components, begin, (how) => {
      this.#running.delete(door);
      if (this.#isOver) {
        if (this.#running.size === 0) this.#onEnd();
        return;
      }
      logger.warn('a door has ended, and another takes its place', { how });
      this.#isFailing = !door.isReady;
      if (door.isReady) this.#open();
      else void sleep(clock, restartMs).then(() => this.#open());
    });
    this.#running.add(door);
  }

  #pass(socket: Socket, { connection, protocol, proof }: TunnelHeader): void {
    for (const door of this.#running) {
      const peer = door.peerOf(connection);
      if (peer === undefined) continue;
      // The frame that says so may come later.
      if (proof !== undefined) door.prove(connection, proof);
      return this.#components.onTunnel(socket, { peer, protocol, proof });
    }
    socket.destroy();
  }

  /** The node's certificate as text; nothing if it has none. */
  #newestPem(): string {
    const identity = this.#components.tls?.identity.current;
    if (identity !== undefined && identity !== this.#identity) {
      this.#pem = encodeIdentity(identity);
      this.#identity = identity;
    }
    return this.#pem;
  }
}

/** How long doors may take to end once their grace is over. */
const endMsMax = 500;
