import type { Socket } from 'node:net';
import type { Clock } from '../../../runtime/clock.ts';

/**
 * The socket between the engine and one of its doors. It carries frames: the length of what follows in four
 * bytes, the kind in one, the number of a call or connection in eight, and a body. All frames of one turn of
 * the event loop leave in a single write. Only a long answer leaves by itself, once the one before is through: so
 * short ones never wait for more than one of them.
 */
export const frameKinds = {
  /** To the engine: a call, as {@link encodeCall} writes it. */
  call: 0,
  /** To the engine: the client has taken its answer, or has gone. */
  done: 1,
  /** To the engine: what the certificate of a connection proves, as JSON. */
  proof: 2,
  /** To the engine: a connection has ended. */
  closed: 3,
  /** To the door: the message that answers a call. */
  answer: 4,
  /** To the door: the status of a call that failed, as JSON. */
  failure: 5,
  /** To the door: end this connection. */
  cutOff: 6,
} as const;

export type FrameKind = (typeof frameKinds)[keyof typeof frameKinds];

const lengthBytes = 4;
const headBytes = 13;
const longBytesMin = 64 * 1_024;

/** How much room there is at least for the next frames of a turn. */
const spareBytesMin = 2_048;

const nothing = Buffer.alloc(0);

export class FrameSocket {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #onFrame: (kind: number, number: number, body: Buffer) => void;
  /** Begins with the frames that are to be written at the end of this turn. */
  #outgoing: Buffer = nothing;
  #outgoingBytes = 0;
  readonly #longAnswers: (readonly [head: Buffer, body: Uint8Array])[] = [];
  #isSendingLong = false;
  /** What has come of a frame that is not whole yet, and how much that has to be. */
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

  /** How much the other end has not taken yet, without the frames of this turn. */
  get unreadBytes(): number {
    return this.#socket.writableLength;
  }

  send(kind: FrameKind, number: number, body: Uint8Array = nothing): void {
    if (kind === frameKinds.answer && body.length >= longBytesMin) {
      const head = Buffer.allocUnsafe(headBytes);
      writeHead(head, 0, kind, number, body);
      this.#longAnswers.push([head, body]);
      return this.#sendLong();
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
    this.#outgoing = nothing;
    this.#outgoingBytes = 0;
    if (this.#socket.writable) this.#socket.write(frames);
  }

  #sendLong(): void {
    if (this.#isSendingLong || !this.#socket.writable) return;
    const next = this.#longAnswers.shift();
    if (next === undefined) return;
    const [head, body] = next;
    this.#isSendingLong = true;
    this.#socket.cork();
    this.#socket.write(head);
    this.#socket.write(body, () => {
      this.#isSendingLong = false;
      this.#sendLong();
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
  // Four bytes would be used up after some days, and a late answer must never reach another call.
  target.writeDoubleLE(number, start + lengthBytes + 1);
}
