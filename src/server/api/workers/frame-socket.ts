import type { Socket } from 'node:net';
import type { Clock } from '../../../runtime/clock.ts';

/** The frame types exchanged between the engine and a worker. */
export const frameKinds = {
  /** To the engine: a call, as {@link encodeCall} writes it. */
  call: 0,
  /** To the engine: the response was sent, or the client disconnected. */
  done: 1,
  /** To the engine: the worker has begun to serve a connection. The body is a ConnectionInfo as JSON. */
  opened: 2,
  /** To the engine: a connection has closed. */
  closed: 3,
  /** To the worker: a response message. */
  response: 4,
  /** To the worker: the status of a failed call, as JSON. */
  failure: 5,
  /** To the worker: close this connection. */
  cutOff: 6,
  /** To the worker: ask this connection's client to reconnect. */
  drain: 7,
  /** To the engine: a transferred socket has closed, whether or not it was ever served. */
  released: 8,
} as const;

export type FrameKind = (typeof frameKinds)[keyof typeof frameKinds];

const lengthBytes = 4;
const headBytes = 13;
const largeBytesMin = 64 * 1_024;

/** Minimum headroom when the outgoing buffer grows. */
const spareBytesMin = 2_048;

const emptyBuffer = Buffer.alloc(0);

/**
 * Frames messages between the engine and a worker: the length of the remainder (4 bytes), the kind
 * (1), a call or connection id (8) and the body.
 *
 * The frames of one event-loop turn are sent in one write. Large responses are written separately,
 * one at a time, so a small frame never waits behind more than one of them.
 */
export class FrameSocket {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #onFrame: (kind: number, number: number, body: Buffer) => void;
  /** Its first `#outgoingBytes` bytes are written at the end of this turn. */
  #outgoing: Buffer = emptyBuffer;
  #outgoingBytes = 0;
  readonly #largeResponses: (readonly [head: Buffer, body: Uint8Array])[] = [];
  #isSendingLarge = false;
  /** Chunks of an incomplete frame, which is parsed once `#neededBytes` have arrived. */
  #incoming: Buffer[] = [];
  #incomingBytes = 0;
  #neededBytes = lengthBytes;

  constructor(
    socket: Socket,
    clock: Clock,
    onFrame: (kind: number, number: number, body: Buffer) => void,
  ) {
    this.#socket = socket;
    this.#clock = clock;
    this.#onFrame = onFrame;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
  }

  /** Bytes queued in the socket, excluding this turn's frames. */
  get unreadBytes(): number {
    return this.#socket.writableLength;
  }

  send(kind: FrameKind, number: number, body: Uint8Array = emptyBuffer): void {
    if (kind === frameKinds.response && body.length >= largeBytesMin) {
      const head = Buffer.allocUnsafe(headBytes);
      writeHead(head, 0, kind, number, body);
      this.#largeResponses.push([head, body]);
      return this.#sendLarge();
    }
    if (this.#outgoingBytes === 0) this.#clock.schedule(0, () => this.#flush());
    const start = this.#outgoingBytes;
    const end = start + headBytes + body.length;
    if (end > this.#outgoing.length) {
      const larger = Buffer.allocUnsafe(end + Math.max(start, spareBytesMin));
      larger.set(this.#outgoing.subarray(0, start));
      this.#outgoing = larger;
    }
    writeHead(this.#outgoing, start, kind, number, body);
    this.#outgoing.set(body, start + headBytes);
    this.#outgoingBytes = end;
  }

  #flush(): void {
    const frames = this.#outgoing.subarray(0, this.#outgoingBytes);
    this.#outgoing = emptyBuffer;
    this.#outgoingBytes = 0;
    if (this.#socket.writable) this.#socket.write(frames);
  }

  #sendLarge(): void {
    if (this.#isSendingLarge || !this.#socket.writable) return;
    const next = this.#largeResponses.shift();
    if (next === undefined) return;
    const [head, body] = next;
    this.#isSendingLarge = true;
    this.#socket.cork();
    this.#socket.write(head);
    this.#socket.write(body, () => {
      this.#isSendingLarge = false;
      this.#sendLarge();
    });
    this.#socket.uncork();
  }

  #read(chunk: Buffer): void {
    this.#incoming.push(chunk);
    this.#incomingBytes += chunk.length;
    if (this.#incomingBytes < this.#neededBytes) return;
    const bytes = this.#incoming.length === 1 ? chunk : Buffer.concat(this.#incoming);
    let start = 0;
    for (;;) {
      const left = bytes.length - start;
      this.#neededBytes = lengthBytes + (left < lengthBytes ? 0 : bytes.readUInt32LE(start));
      const end = start + this.#neededBytes;
      if (left < lengthBytes || end > bytes.length) break;
      const number = bytes.readDoubleLE(start + lengthBytes + 1);
      this.#onFrame(
        bytes[start + lengthBytes] ?? 0,
        number,
        bytes.subarray(start + headBytes, end),
      );
      start = end;
    }
    this.#incoming = start === bytes.length ? [] : [bytes.subarray(start)];
    this.#incomingBytes = bytes.length - start;
  }
}

function writeHead(
  target: Buffer,
  start: number,
  kind: FrameKind,
  number: number,
  body: Uint8Array,
): void {
  target.writeUInt32LE(headBytes - lengthBytes + body.length, start);
  target[start + lengthBytes] = kind;
  // A 32-bit id would wrap within days, and a late response must never match another call.
  target.writeDoubleLE(number, start + lengthBytes + 1);
}
