import type { Writable } from 'node:stream';

const bufferedBytesMax = 256 * 1024;

/**
 * Returns a `write` function that also reports backpressure by size. A gRPC stream counts only
 * messages, so it would buffer many megabytes of large values ahead of the next small call.
 *
 * @param onDrain called when the buffer is empty, if `write` has returned false.
 */
export function boundedWriter(
  stream: Pick<Writable, 'write'>,
  onDrain: () => void,
): (message: Buffer) => boolean {
  let bufferedBytes = 0;
  let isFull = false;
  return (message) => {
    const { length } = message;
    bufferedBytes += length;
    const hasRoom = stream.write(message, (error) => {
      bufferedBytes -= length;
      if (error || bufferedBytes > 0 || !isFull) return;
      isFull = false;
      onDrain();
    });
    isFull ||= !hasRoom || bufferedBytes >= bufferedBytesMax;
    return !isFull;
  };
}
