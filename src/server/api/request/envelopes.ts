/**
 * Message framing shared by gRPC and Connect streams: one flags byte, a four-byte length, then the
 * message. In Connect, the last envelope carries the stream's status.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { QuorateError } from '../../../base/quorate-error.ts';
import { gunzip } from './gunzip.ts';

export const headBytes = 5;
const compressedFlag = 1;
const endFlag = 2;

export function envelope(message: Uint8Array, flags = 0): Buffer {
  const framed = Buffer.allocUnsafe(headBytes + message.length);
  framed[0] = flags;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, headBytes);
  return framed;
}

/** The head of an envelope whose message is written separately. */
export function envelopeHead(message: Uint8Array): Buffer {
  const head = Buffer.allocUnsafe(headBytes);
  head[0] = 0;
  head.writeUInt32BE(message.length, 1);
  return head;
}

/** The final envelope of a Connect stream, with `error` if the stream failed. */
export function endOfStream(error?: unknown): Uint8Array {
  return envelope(Buffer.from(JSON.stringify({ error })), endFlag);
}

/**
 * Yields the messages of a Connect request as they arrive, decompressed.
 *
 * @param bytesMax the size limit of a message, both before and after decompression.
 * @throws QuorateError INVALID_ARGUMENT for a malformed, oversized or truncated message;
 * UNIMPLEMENTED for any compression but gzip.
 */
export async function* messagesIn(
  body: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  headers: IncomingHttpHeaders,
  bytesMax: number,
): AsyncIterable<Buffer> {
  let buffered = Buffer.alloc(0);
  for await (const chunk of body) {
    buffered = Buffer.concat([buffered, chunk]);
    while (buffered.length >= headBytes) {
      const isGzip = hasGzipFlag(buffered.readUInt8(0), headers);
      const length = buffered.readUInt32BE(1);
      if (length > bytesMax) throw tooLong(bytesMax);
      const end = headBytes + length;
      if (buffered.length < end) break;
      const payload = buffered.subarray(headBytes, end);
      yield isGzip ? decompress(payload, bytesMax) : payload;
      buffered = buffered.subarray(end);
    }
  }
  if (buffered.length > 0) throw invalidStream('it ends within a message');
}

/** Returns the only message of a Connect request. @throws QuorateError as {@link messagesIn} does. */
export async function messageIn(
  body: Buffer,
  headers: IncomingHttpHeaders,
  bytesMax: number,
): Promise<Buffer> {
  let first: Buffer | undefined;
  for await (const message of messagesIn([body], headers, bytesMax)) {
    // Stop here: a small body can hold hundreds of messages that each decompress to the limit.
    if (first !== undefined)
      throw invalidStream('it has several messages, and this method takes one');
    first = message;
  }
  if (first === undefined) throw invalidStream('it has 0 messages, and this method takes one');
  return first;
}

/** Validates a request envelope's flags, and returns whether its message is compressed. */
function hasGzipFlag(flags: number, headers: IncomingHttpHeaders): boolean {
  if (flags === 0) return false;
  if (flags !== compressedFlag) throw invalidStream(`a message has the flags ${flags}, not 0 or 1`);
  const encoding = String(headers['connect-content-encoding'] || 'identity').toLowerCase();
  if (encoding === 'gzip') return true;
  if (encoding === 'identity') {
    throw invalidStream('without Connect-Content-Encoding, its messages must be uncompressed');
  }
  const message = `a message is compressed (${encoding}): send it uncompressed or with gzip`;
  throw new QuorateError('UNIMPLEMENTED', { mayHaveApplied: false }, message);
}

function decompress(payload: Buffer, bytesMax: number): Buffer {
  const message = gunzip(payload, bytesMax);
  if (message === undefined) throw tooLong(bytesMax);
  return message;
}

function tooLong(bytesMax: number): QuorateError {
  return invalidStream(`a message exceeds the limit of ${bytesMax} bytes`);
}

function invalidStream(reason: string): QuorateError {
  const message = `the body is not a valid Connect stream: ${reason}`;
  return new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
}
