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

/** The text of one JSON record, and its first line. */
type RecordText = Pick<FileLine, 'number' | 'bytes'>;

/**
 * Splits a stream into JSON records: one on each line, or indented as `jq` prints them. An indented
 * record runs from a bracket alone on its line to the next bracket in the first column.
 */
export async function* recordsOf(chunks: AsyncIterable<Buffer>): Chunked<RecordText> {
  let open: IndentedRecord | undefined;
  function* group(lines: Iterable<FileLine>): Iterable<RecordText> {
    for (const line of lines) {
      const first = String.fromCharCode(line.bytes?.[0] ?? 0);
      const isOpening = '{['.includes(first);
      // The previous record lacks its closing bracket.
      if (isOpening && open) yield open;
      if (isOpening) open = indentedRecordAt(line);
      open?.add(line.bytes);
      if (open && !'}]'.includes(first)) continue;
      yield open ?? line;
      open = undefined;
    }
  }
  yield* mapChunks(linesOf(withLineFeeds(chunks)), group);
  if (open) yield [open];
}

/** Converts CR and CRLF to LF. JSON strings cannot contain either. */
async function* withLineFeeds(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let isAfterReturn = false;
  for await (const chunk of chunks) {
    const rest = isAfterReturn && chunk[0] === lineFeed ? chunk.subarray(1) : chunk;
    isAfterReturn = chunk.at(-1) === 0x0d;
    if (!rest.includes(0x0d)) yield rest;
    else yield Buffer.from(rest.toString('latin1').replace(/\r\n?/g, '\n'), 'latin1');
  }
}

/** Starts an indented record if the line's opening bracket stands alone. */
function indentedRecordAt({ bytes, number }: FileLine): IndentedRecord | undefined {
  return isBlank(bytes, 1) ? new IndentedRecord(number) : undefined;
}

class IndentedRecord implements RecordText {
  readonly number: number;
  /** Grows by doubling. A buffer for each line would take a hundred times the size of a blank one. */
  #buffer = Buffer.alloc(0);
  #length = 0;

  constructor(number: number) {
    this.number = number;
  }

  get bytes(): Buffer | undefined {
    return this.#length <= recordBytesMax ? this.#buffer.subarray(0, this.#length) : undefined;
  }

  add(line: Buffer | undefined): void {
    const start = this.#length;
    this.#length += (line?.length ?? recordBytesMax) + 1;
    if (line === undefined || this.#length > recordBytesMax) return;
    if (this.#length > this.#buffer.length)
      this.#buffer = Buffer.concat([this.#buffer], 2 * this.#length);
    this.#buffer[start + line.copy(this.#buffer, start)] = lineFeed;
  }
}

/** Whether a line has only whitespace from `start` on. */
export function isBlank(bytes: Buffer | undefined, start = 0): boolean {
  if (bytes === undefined) return false;
  for (let at = start; at < bytes.length; at++) if (!isWhitespace(bytes[at])) return false;
  return true;
}

export function isWhitespace(byte: number | undefined): boolean {
  return byte === 0x20 || byte === 0x09 || byte === 0x0d || byte === lineFeed;
}
