import { type Chunked, mapChunks } from './chunked.ts';

/** One line of input, without its line feed. */
export interface FileLine {
  /** Counted from 1. */
  readonly number: number;
  /** `undefined` if the line is longer than {@link recordBytesMax}. */
  readonly bytes: Buffer | undefined;
  /** The offset of the next line. */
  readonly nextOffset: number;
  /** Whether the line ends with a line feed; only the last line may not. */
  readonly isComplete: boolean;
}

/** The longest record in any input. JSON escapes can make a 1 MiB value six times longer. */
export const recordBytesMax = 8 * 1024 * 1024;

export const lineFeed = 0x0a;

/**
 * Splits a stream into lines in bounded memory. Only a line feed ends a line, whereas Node's
 * readline also splits at characters that JSON does not escape.
 */
export async function* linesOf(chunks: AsyncIterable<Buffer>): Chunked<FileLine> {
  let parts: Buffer[] = [];
  let length = 0;
  let number = 0;
  let nextOffset = 0;
  const add = (part: Buffer): void => {
    length += part.length;
    if (length <= recordBytesMax) parts.push(part);
  };
  const take = (isComplete: boolean): FileLine => {
    const bytes = length <= recordBytesMax ? join(parts) : undefined;
    nextOffset += length + (isComplete ? 1 : 0);
    parts = [];
    length = 0;
    return { number: ++number, bytes, nextOffset, isComplete };
  };
  yield* mapChunks(chunks, function* (chunk) {
    let start = 0;
    for (let end = chunk.indexOf(lineFeed); end !== -1; end = chunk.indexOf(lineFeed, start)) {
      add(chunk.subarray(start, end));
      yield take(true);
      start = end + 1;
    }
    add(chunk.subarray(start));
  });
  if (length > 0) yield [take(false)];
}

/** Concatenates buffers, without copying a single one. */
function join(parts: readonly Buffer[]): Buffer {
  return (parts.length === 1 ? parts[0] : undefined) ?? Buffer.concat(parts);
}

export function isBlank(bytes: Buffer | undefined): boolean {
  return bytes?.every(isWhitespace) === true;
}

export function isWhitespace(byte: number | undefined): boolean {
  return byte === 0x20 || byte === 0x09 || byte === 0x0d || byte === lineFeed;
}
