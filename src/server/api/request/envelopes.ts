/**
 * Message framing shared by gRPC and Connect streams: one flags byte, a four-byte length, then the
 * message. In Connect, the last envelope carries the stream's status.
 */
import { QuorateError } from '../../../base/quorate-error.ts';

export const headBytes = 5;
const endFlag = 2;

export function envelope(message: Uint8Array, flags = 0): Buffer {
  const framed = Buffer.allocUnsafe(headBytes + message.length);
  framed[0] = flags;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, headBytes);
  return framed;
}

/** The final envelope of a Connect stream, with `error` if the stream failed. */
export function endOfStream(error?: unknown): Uint8Array {
  return envelope(Buffer.from(JSON.stringify({ error })), endFlag);
}

/**
 * Yields the messages of a body as they arrive.
 *
 * @throws QuorateError INVALID_ARGUMENT for a compressed, oversized or truncated message.
 */
export async function* messagesIn(
  body: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncIterable<Buffer> {
  let buffered = Buffer.alloc(0);
  for await (const chunk of body) {
    buffered = Buffer.concat([buffered, chunk]);
    while (buffered.length >= headBytes) {
      const end = headBytes + buffered.readUInt32BE(1);
      if (buffered[0] !== 0) throw invalidStream('its messages must be uncompressed');
      if (end > bytesMax) throw invalidStream(`its messages may have ${bytesMax} bytes at most`);
      if (buffered.length < end) break;
      yield buffered.subarray(headBytes, end);
      buffered = buffered.subarray(end);
    }
  }
  if (buffered.length > 0) throw invalidStream('it ends within a message');
}

/** Returns the only message of a body. @throws QuorateError INVALID_ARGUMENT */
export async function messageIn(body: Buffer): Promise<Buffer> {
  const messages: Buffer[] = [];
  for await (const message of messagesIn([body], body.length)) messages.push(message);
  const [message, ...others] = messages;
  if (message !== undefined && others.length === 0) return message;
  throw invalidStream(`it has ${messages.length} messages, and this method takes one`);
}

function invalidStream(reason: string): QuorateError {
  const message = `the body is not a valid Connect stream: ${reason}`;
  return new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
}
