/** Lists locks with the List RPC over Connect, because `/v1/keys` returns no values. */
import { type LockKind, LockListing, type LockRows } from '../src/model/lock-listing.ts';
import { clockOffsetOf, type KeyResponse, keyBytes, withoutDetails } from './key-call.ts';

/** The outcome of listing one kind. */
export interface ListedLocks extends LockRows {
  readonly kind: LockKind;
  /** The node's time when the list ended, in Unix milliseconds. */
  readonly listedAtMs: number;
  /** Whether the user may read none of the keys. */
  readonly isDenied?: boolean;
  /** The error message, if listing failed. */
  readonly problem?: string;
}

/** A `ListResponse` in protobuf's JSON mapping, or an end-of-stream message. */
interface ListMessage {
  readonly entries?: readonly (KeyResponse & { textKey?: string; rawKey?: string })[];
  readonly error?: { readonly code?: string; readonly message?: string };
}

const rowsMax = 50;
/** Locks are small, but users can store large values under the same prefixes. */
const bytesMax = 512 * 1_024;
/** An envelope starts with a flags byte and a 32-bit length. */
const headerBytes = 5;
const endOfStreamFlag = 2;

/** Lists the first locks or elections with a name prefix. Rejects if the node is unreachable. */
export async function listLocks(
  kind: LockKind,
  prefix: string,
  signal: AbortSignal,
): Promise<ListedLocks> {
  const listing = new LockListing(kind, keyBytes(prefix), rowsMax);
  const rawPrefix = btoa(String.fromCharCode(...listing.keyPrefix));
  const response = await fetch('./quorate.v1.KeyValueService/List', {
    method: 'POST',
    headers: { 'content-type': 'application/connect+json' },
    body: envelope(JSON.stringify({ rawPrefix, limit: listing.keysMax })),
    signal,
  });
  const clockOffsetMs = clockOffsetOf(response);
  const { messages, isAbandoned } = await readMessages(response);
  const listed = { kind, listedAtMs: Date.now() + clockOffsetMs };
  for (const { entries = [], error } of messages) {
    if (error !== undefined) {
      const isDenied = error.code === 'permission_denied';
      const problem = withoutDetails(error.message ?? `HTTP ${response.status}`);
      return { ...listed, rows: [], isTruncated: false, isDenied, problem };
    }
    for (const { textKey, rawKey = '', json, expireTime } of entries) {
      const key = textKey ?? Uint8Array.from(atob(rawKey), (byte) => byte.charCodeAt(0));
      const expireTimeMs = expireTime === undefined ? undefined : Date.parse(expireTime);
      listing.add({ key, json, expireTimeMs });
    }
  }
  return { ...listed, ...listing.finish(isAbandoned) };
}

function envelope(json: string): Uint8Array<ArrayBuffer> {
  const bytes = new TextEncoder().encode('\0'.repeat(headerBytes) + json);
  new DataView(bytes.buffer).setUint32(1, bytes.length - headerBytes);
  return bytes;
}

/** Reads a stream to its end, or abandons it after the message that exceeds `bytesMax`. */
async function readMessages(response: Response) {
  if (!response.ok || response.body === null) {
    const error = (await response.json().catch(() => ({}))) as NonNullable<ListMessage['error']>;
    return { messages: [{ error }] as ListMessage[], isAbandoned: false };
  }
  const reader = response.body.getReader();
  const messages: ListMessage[] = [];
  let buffered = new Uint8Array();
  const take = async (length: number) => {
    const chunks = [buffered];
    for (let size = buffered.length; size < length; ) {
      const { value } = await reader.read();
      if (value === undefined) throw new Error('the list ended without a status');
      chunks.push(value);
      size += value.length;
    }
    const bytes = await new Blob(chunks).arrayBuffer();
    buffered = new Uint8Array(bytes, length);
    return new DataView(bytes, 0, length);
  };
  for (let bytes = 0; bytes < bytesMax; ) {
    const header = await take(headerBytes);
    const body = await take(header.getUint32(1));
    messages.push(JSON.parse(new TextDecoder().decode(body)) as ListMessage);
    if (header.getUint8(0) & endOfStreamFlag) return { messages, isAbandoned: false };
    bytes += body.byteLength;
  }
  await reader.cancel();
  return { messages, isAbandoned: true };
}
