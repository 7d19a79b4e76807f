/** The framing of peer sockets: a four-byte big-endian length, then the encoded frame. */
import { messageBytesMax } from '../../../base/limits.ts';

const lengthBytes = 4;

/** Returns a copy of an encoded frame that starts with its length. */
export function withLength(frame: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(lengthBytes + frame.length);
  bytes.writeUInt32BE(frame.length);
  bytes.set(frame, lengthBytes);
  return bytes;
}

/** The length that precedes a frame. */
export function lengthOf(frame: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(lengthBytes);
  bytes.writeUInt32BE(frame.length);
  return bytes;
}

/**
 * Splits a byte stream into encoded frames. Each byte is copied once, into a buffer for its frame.
 * Decoded keys and values are views of that buffer, and would otherwise retain a whole chunk.
 */
export class FrameReader {
  readonly #length = Buffer.alloc(lengthBytes);
  /** The buffer being filled: the length prefix or a frame. */
  #target = this.#length;
  #filledBytes = 0;

  /**
   * Passes each frame that `chunk` completes to `onFrame`, which owns the buffer.
   *
   * @returns false if a frame is empty or too large. The rest of the stream is then unreadable.
   */
  read(chunk: Buffer, onFrame: (frame: Buffer) => void): boolean {
    for (let offset = 0; offset < chunk.length;) {
      const target = this.#target;
      const copiedBytes = chunk.copy(target, this.#filledBytes, offset);
      offset += copiedBytes;
      this.#filledBytes += copiedBytes;
      if (this.#filledBytes < target.length) break;
      this.#filledBytes = 0;
      if (target === this.#length) {
        const length = target.readUInt32BE();
        if (length === 0 || length > messageBytesMax) return false;
        this.#target = Buffer.allocUnsafe(length);
      } else {
        this.#target = this.#length;
        onFrame(target);
      }
    }
    return true;
  }
}
