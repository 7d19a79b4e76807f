import type { Socket } from 'node:net';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Proof } from '../../../model/proof.ts';
import { type FrameSocket, frameKinds } from './frame-socket.ts';
import type { ConnectionInfo } from './worker-messages.ts';

/** The engine's handle on a connection that a worker serves. Forwarded calls and tunnels share it. */
export class WorkerConnection implements ClientConnection {
  readonly peer: string;
  readonly proof: Proof | undefined;
  isClosed = false;
  readonly #id: number;
  readonly #frames: FrameSocket;
  readonly #tunnels = new Set<Socket>();

  constructor(frames: FrameSocket, { id, peer, proof }: ConnectionInfo) {
    this.peer = peer;
    this.proof = proof;
    this.#id = id;
    this.#frames = frames;
  }

  addTunnel(socket: Socket): void {
    this.#tunnels.add(socket);
    socket.once('close', () => this.#tunnels.delete(socket));
  }

  drain(): void {
    if (!this.isClosed) this.#frames.send(frameKinds.drain, this.#id);
  }

  /** Also destroys the tunnels, which would retain their unsent responses. */
  close(): void {
    for (const tunnel of this.#tunnels) tunnel.destroy();
    if (!this.isClosed) this.#frames.send(frameKinds.cutOff, this.#id);
  }
}
