import { bytes, varint } from './protobuf.ts';

/**
 * Writes protobuf fields into a preallocated buffer. For long lists of small messages, the
 * library's writer spends most of its time creating and joining chunks.
 */
export class FieldWriter {
  readonly memory: Buffer;
  #offset = 0;

  /** @param memory must be large enough for the whole output. */
  constructor(memory: Buffer) {
    this.memory = memory;
  }

  /** A view of the bytes written so far. */
  written(): Buffer {
    return this.memory.subarray(0, this.#offset);
  }

  /** Writes a non-negative integer as a varint field. */
  number(field: number, value: number): void {
    this.#varint(varint(field));
    this.#varint(value);
  }

  bytes(field: number, value: Uint8Array): void {
    this.memory.set(value, this.room(field, value.length));
  }

  /** Writes a slice of `source` as a length-delimited field. */
  copy(field: number, source: Buffer, start: number, end: number): void {
    let at = this.room(field, end - start);
    if (end - start > loopBytesMax) source.copy(this.memory, at, start, end);
    else for (let from = start; from < end; from++) this.memory[at++] = source[from] ?? 0;
  }

  /** Reserves a length-delimited field and returns the offset for its payload. */
  room(field: number, length: number): number {
    this.#varint(bytes(field));
    this.#varint(length);
    this.#offset += length;
    return this.#offset - length;
  }

  /** Writes a string with one byte per character. */
  ascii(field: number, text: string): void {
    this.memory.write(text, this.room(field, text.length), 'latin1');
  }

  /**
   * Writes a nested message.
   *
   * @param bytesExpected sizes the length prefix. If the estimate is wrong, the payload is moved.
   */
  message(field: number, bytesExpected: number, write: () => void): void {
    this.#varint(bytes(field));
    const lengthAt = this.#offset;
    const start = lengthAt + varintBytes(bytesExpected);
    this.#offset = start;
    write();
    const length = this.#offset - start;
    const payloadAt = lengthAt + varintBytes(length);
    if (payloadAt !== start) this.memory.copyWithin(payloadAt, start, this.#offset);
    this.#offset = lengthAt;
    this.#varint(length);
    this.#offset = payloadAt + length;
  }

  #varint(value: number): void {
    let rest = value;
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) {
      this.memory[this.#offset++] = (rest % 0x80) | 0x80;
    }
    for (; rest > 0x7f; rest >>>= 7) this.memory[this.#offset++] = (rest & 0x7f) | 0x80;
    this.memory[this.#offset++] = rest;
  }
}

/** Up to this size, a loop is faster than `Buffer.copy`. */
const loopBytesMax = 32;

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest > 0x7f; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}
