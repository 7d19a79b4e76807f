import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import type { Proof } from '../../../tls/proof.ts';
import type { DirectMethod } from '../grpc/direct-calls.ts';
import { peerOf } from '../request/peer-of.ts';
import type { ClientProofs } from './client-proofs.ts';
import { ForwardedCalls } from './forwarded-calls.ts';
import { FrameSocket, frameKinds } from './frame-socket.ts';
import {
  type FromWorker,
  frameFile,
  type ToWorker,
  type WorkerStartup,
} from './worker-messages.ts';

const mainPath = fileURLToPath(new URL('../worker-main.js', import.meta.url));

/**
 * One door as its engine sees it: a child process, its clients, and the calls that it has forwarded. When it dies,
 * its calls end as if their clients had gone.
 */
export interface WorkerProcessComponents {
  /** The machine's clock. */
  readonly clock: Clock;
  readonly logger: Logger;
  /** The unary methods, by their paths. */
  readonly methods: ReadonlyMap<string, DirectMethod>;
  /** Those of all doors. */
  readonly proofs: ClientProofs;
}

export class WorkerProcess {
  readonly #child: ChildProcess;
  readonly #frames: FrameSocket;
  readonly #calls: ForwardedCalls;
  /** The `address:port` of its clients, by the numbers of their connections. */
  readonly #peers = new Map<number, string>();
  readonly #proofs: ClientProofs;
  /** Connections that it may not have yet. */
  readonly #handed = new Set<Socket>();
  /** The newest certificate that it knows. */
  #pem: string;
  /** Whether it takes connections; before that, they wait for it. */
  isReady = false;
  /** Settles when it is ready, or has ended. */
  readonly begun: Promise<void>;

  /** @param onExit called once it has ended, however that came. */
  constructor(
    { clock, logger, methods, proofs }: WorkerProcessComponents,
    begin: WorkerStartup,
    onExit: (how: string) => void,
  ) {
    this.#proofs = proofs;
    this.#child = fork(mainPath, {
      execArgv: [],
      stdio: ['ignore', 'ignore', 'inherit', 'ipc', 'pipe'],
    });
    const socket = this.#child.stdio[frameFile] as Socket;
    // It breaks when the door dies, and that is dealt with below.
    socket.on('error', () => undefined);
    this.#frames = new FrameSocket(socket, clock, (kind, number, body) =>
      this.#onFrame(kind, number, body),
    );
    this.#calls = new ForwardedCalls({
      ...{ clock, methods: [...methods.values()], frames: this.#frames },
      peerOf: (connection) => this.#peers.get(connection),
    });
    let settle: () => void = () => undefined;
    this.begun = new Promise((resolve) => {
      settle = resolve;
    });
    this.#child.on('message', (message: FromWorker) => {
      if (message.kind === 'ready') {
        this.isReady = true;
        settle();
      } else logger.warn(message.event, message.data);
    });
    let isOver = false;
    const end = (how: string) => {
      if (isOver) return;
      isOver = true;
      settle();
      socket.destroy();
      this.#calls.endAll();
      for (const connection of [...this.#peers.keys()]) this.#forget(connection);
      for (const each of this.#handed) each.destroy();
      onExit(how);
    };
    this.#child.on('error', ({ message }) => {
      // Also what could not be sent to a door that has just ended.
      if (this.#child.pid === undefined) end(message);
    });
    this.#pem = begin.tls?.pem ?? '';
    this.send({ kind: 'begin', ...begin });
    this.#child.on('exit', (code, signal) => end(signal ?? `exit code ${code}`));
  }

  get connections(): number {
    return this.#peers.size;
  }

  /** Whether it can be told anything: not once it has died, which is known a little before its exit. */
  get isConnected(): boolean {
    return this.#child.connected;
  }

  send(message: ToWorker): void {
    if (this.#child.connected) this.#child.send(message);
  }

  /** @param pem the node's certificate at this moment. */
  take(socket: Socket, number: number, pem: string): void {
    if (pem !== this.#pem) this.send({ kind: 'identity', pem });
    this.#pem = pem;
    const peer = peerOf(socket);
    this.#peers.set(number, peer);
    this.#proofs.begin(peer, number);
    this.#handed.add(socket);
    this.#child.send({ kind: 'connection', number } satisfies ToWorker, socket, {}, (error) => {
      this.#handed.delete(socket);
      if (error !== null) socket.destroy();
    });
  }

  /** The `address:port` of a client, by the number of its connection. */
  peerOf(connection: number): string | undefined {
    return this.#peers.get(connection);
  }

  /** @param proof what the certificate of a client proves. */
  prove(connection: number, proof: Proof): void {
    const peer = this.#peers.get(connection);
    if (peer !== undefined) this.#proofs.prove(peer, connection, proof);
  }

  /** Ends the connections of these clients. */
  cutOff(peers: ReadonlySet<string>): void {
    for (const [connection, peer] of this.#peers) {
      if (peers.has(peer)) this.#frames.send(frameKinds.cutOff, connection);
    }
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #onFrame(kind: number, number: number, body: Buffer): void {
    if (kind === frameKinds.call) return this.#calls.take(number, body);
    if (kind === frameKinds.done) return this.#calls.end(number);
    if (kind === frameKinds.proof) return this.prove(number, JSON.parse(body.toString()));
    this.#forget(number);
  }

  /** The client is gone. */
  #forget(connection: number): void {
    this.#proofs.end(this.#peers.get(connection) ?? '', connection);
    this.#peers.delete(connection);
  }
}
