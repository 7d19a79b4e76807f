/**
 * The messages of a stream in the Connect protocol: each has a byte of flags and four for its length
 * before it, as in gRPC. The last one says how the stream ended.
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

/** What ends a stream. @param error the reason, if it failed. */
export function endOfStream(error?: unknown): Uint8Array {
  return envelope(Buffer.from(JSON.stringify({ error })), endFlag);
}

/**
 * The messages in a body, as they come.
 *
 * @throws QuorateError INVALID_ARGUMENT for what is no such message, and for one that is too long.
 */
export async function* messagesIn(
  body: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncIterable<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of body) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= headBytes) {
      const end = headBytes + rest.readUInt32BE(1);
      if (rest[0] !== 0) throw wrong('its messages must be uncompressed');
      if (end > bytesMax) throw wrong(`its messages may have ${bytesMax} bytes at most`);
      if (rest.length < end) break;
      yield rest.subarray(headBytes, end);
      rest = rest.subarray(end);
    }
  }
  if (rest.length > 0) throw wrong('it ends within a message');
}

/** The message of a request that has one. @throws QuorateError INVALID_ARGUMENT */
export async function messageIn(body: Buffer): Promise<Buffer> {
  const messages: Buffer[] = [];
  for await (const message of messagesIn([body], body.length)) messages.push(message);
  const [message, ...others] = messages;
  if (message !== undefined && others.length === 0) return message;
  throw wrong(`it has ${messages.length} messages, and this method takes one`);
}

function wrong(reason: string): QuorateError {
  const message = `the body is no stream of the Connect protocol: ${reason}`;
  return new QuorateError('INVALID_ARGUMENT', { mayHaveApplied: false }, message);
}
