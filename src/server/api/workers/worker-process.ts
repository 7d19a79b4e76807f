import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import type { Proof } from '../../../model/proof.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';
import type { OverloadListener } from '../../status/recent-refusals.ts';
import type { DirectMethod } from '../grpc/direct-calls.ts';
import { peerOf } from '../request/peer-of.ts';
import type { ClientProofs } from './client-proofs.ts';
import { ForwardedCalls } from './forwarded-calls.ts';
import { FrameSocket, frameKinds } from './frame-socket.ts';
import {
  type FromWorker,
  frameDescriptor,
  type ToWorker,
  type WorkerStartup,
} from './worker-messages.ts';

const mainPath = fileURLToPath(new URL('../worker-main.js', import.meta.url));

/** Dependencies of a worker's handle. */
export interface WorkerProcessComponents {
  /** The system clock, without any configured offset. */
  readonly clock: Clock;
  readonly logger: Logger;
  /** The unary methods by path. */
  readonly methods: ReadonlyMap<string, DirectMethod>;
  /** Shared by all workers. */
  readonly proofs: ClientProofs;
  readonly onOverload?: OverloadListener;
}

/**
 * The engine's handle on one worker: the child process, its connections and its forwarded calls. If
 * the worker exits, its calls are cancelled as if their clients had disconnected.
 */
export class WorkerProcess {
  readonly #child: ChildProcess;
  readonly #frames: FrameSocket;
  readonly #calls: ForwardedCalls;
  /** Client `address:port` by connection id. */
  readonly #peers = new Map<number, string>();
  readonly #proofs: ClientProofs;
  /** Sockets that the worker may not have received yet. */
  readonly #inTransfer = new Set<Socket>();
  /** The TLS identity last sent to the worker. */
  #pem: string;
  /** Until the worker is ready, its connections queue in the IPC channel. */
  isReady = false;
  /** Resolves when the worker is ready or has exited. */
  readonly begun: Promise<void>;

  /** @param onExit called once when the worker exits or fails to spawn. */
  constructor(
    { clock, logger, methods, onOverload, proofs }: WorkerProcessComponents,
    begin: WorkerStartup,
    onExit: (cause: string) => void,
  ) {
    this.#proofs = proofs;
    this.#child = fork(mainPath, {
      execArgv: [],
      // A worker's start and exit would make a shared stderr blocking, and a stalled reader freeze the engine.
      stdio: ['ignore', 'ignore', 'pipe', 'ipc', 'pipe'],
    });
    this.#child.stderr
      ?.setEncoding('utf8')
      .on('data', (text: string) => logger.warn('worker process wrote to stderr', { text }));
    const socket = this.#child.stdio[frameDescriptor] as Socket;
    // The socket fails when the worker dies, which the exit handler covers.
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
      } else if (message.kind === 'overload') onOverload?.(message.cause, message.count);
      else logger.warn(message.event, message.data);
    });
    let hasExited = false;
    const end = (cause: string) => {
      if (hasExited) return;
      hasExited = true;
      settle();
      socket.destroy();
      this.#calls.endAll();
      for (const connection of [...this.#peers.keys()]) this.#removeConnection(connection);
      for (const each of this.#inTransfer) each.destroy();
      onExit(cause);
    };
    this.#child.on('error', ({ message }) => {
      // Failed sends also emit `error`. Only a failed spawn leaves `pid` undefined.
      if (this.#child.pid === undefined) end(message);
    });
    this.#pem = begin.tls?.pem ?? '';
    this.send({ kind: 'begin', ...begin });
    this.#child.on('exit', (code, signal) => end(signal ?? `exit code ${code}`));
  }

  get connections(): number {
    return this.#peers.size;
  }

  /** Whether the IPC channel is open. It closes shortly before the exit event. */
  get isConnected(): boolean {
    return this.#child.connected;
  }

  send(message: ToWorker): void {
    if (this.#child.connected) this.#child.send(message);
  }

  /** Transfers a socket, preceded by the node's TLS identity `pem` if that has changed. */
  take(socket: Socket, number: number, pem: string): void {
    if (pem !== this.#pem) this.send({ kind: 'identity', pem });
    this.#pem = pem;
    const peer = peerOf(socket);
    this.#peers.set(number, peer);
    this.#proofs.begin(peer, number);
    this.#inTransfer.add(socket);
    this.#child.send({ kind: 'connection', number } satisfies ToWorker, socket, {}, (error) => {
      this.#inTransfer.delete(socket);
      if (error !== null) socket.destroy();
    });
  }

  /** Looks up a client's `address:port` by connection id. */
  peerOf(connection: number): string | undefined {
    return this.#peers.get(connection);
  }

  /** Records a connection's certificate verification result. */
  prove(connection: number, proof: Proof): void {
    const peer = this.#peers.get(connection);
    if (peer !== undefined) this.#proofs.prove(peer, connection, proof);
  }

  /** Disconnects the clients with the given `address:port`. */
  cutOff(peers: ReadonlySet<string>): void {
    for (const [connection, peer] of this.#peers) {
      if (peers.has(peer)) this.#frames.send(frameKinds.cutOff, connection);
    }
  }

  /** Asks the client of a connection to reconnect, if this worker serves it. */
  drain(connection: number): void {
    if (this.#peers.has(connection)) this.#frames.send(frameKinds.drain, connection);
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #onFrame(kind: number, number: number, body: Buffer): void {
    if (kind === frameKinds.call) return this.#calls.take(number, body);
    if (kind === frameKinds.done) return this.#calls.end(number);
    if (kind === frameKinds.proof) return this.prove(number, JSON.parse(body.toString()));
    this.#removeConnection(number);
  }

  #removeConnection(connection: number): void {
    this.#proofs.end(this.#peers.get(connection) ?? '', connection);
    this.#peers.delete(connection);
  }
}
