/** Calls a server-streaming method over the Connect protocol, in JSON. */
import { fetchFromNode } from './session.ts';

/** The last message of a failed call. */
interface Failure {
  readonly error?: { readonly code?: string; readonly message?: string };
}

/** An envelope starts with a flags byte and a 32-bit length. */
const headerBytes = 5;
const endOfStreamFlag = 2;

/** @param method such as `KeyValueService/List`. */
export function callStream(
  method: string,
  request: unknown,
  signal: AbortSignal,
): Promise<Response> {
  const body = new TextEncoder().encode('\0'.repeat(headerBytes) + JSON.stringify(request));
  new DataView(body.buffer).setUint32(1, body.length - headerBytes);
  const headers = { 'content-type': 'application/connect+json' };
  return fetchFromNode(`./quorate.v1.${method}`, { method: 'POST', headers, body, signal });
}

/**
 * Yields each message with its size, and last the error if the call failed. Leaving the iteration
 * cancels the call. Throws if the connection breaks.
 */
export async function* messagesOf<Message>(
  response: Response,
): AsyncIterable<readonly [message: Partial<Message> & Failure, bytes: number]> {
  if (!response.ok || response.body === null) {
    const error: unknown = await response.json().catch(() => ({}));
    yield [{ error } as Partial<Message> & Failure, 0];
    return;
  }
  const reader = response.body.getReader();
  let buffered = new Uint8Array();
  const take = async (length: number) => {
    const chunks = [buffered];
    for (let size = buffered.length; size < length;) {
      const { value } = await reader.read();
      if (value === undefined) throw new Error('the response ended without a status');
      chunks.push(value);
      size += value.length;
    }
    const bytes = await new Blob(chunks).arrayBuffer();
    buffered = new Uint8Array(bytes, length);
    return new DataView(bytes, 0, length);
  };
  let isEnded = false;
  try {
    while (!isEnded) {
      const header = await take(headerBytes);
      const body = await take(header.getUint32(1));
      const message = JSON.parse(new TextDecoder().decode(body)) as Partial<Message> & Failure;
      isEnded = (header.getUint8(0) & endOfStreamFlag) !== 0;
      if (!isEnded || message.error !== undefined) yield [message, body.byteLength];
    }
  } finally {
    if (!isEnded) await reader.cancel();
  }
}

/** Decodes a `bytes` field of protobuf's JSON mapping. */
export function bytesOf(base64: string): Uint8Array {
  return Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0));
}
