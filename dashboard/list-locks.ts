/** Lists locks with the List RPC over Connect, because `/v1/keys` returns no values. */
import { startsWith } from '../src/base/bytes.ts';
import { type LockKind, LockListing, type LockRows } from '../src/model/lock-listing.ts';
import { waitersSuffix } from '../src/model/queue-state.ts';
import { bytesOf, callStream, messagesOf } from './call-stream.ts';
import { clockOffsetOf, type KeyResponse, keyBytes } from './key-call.ts';
import { withoutDetails } from './outcome-label.ts';
import { retryWhileClockSettles } from './retry-while-clock-settles.ts';

/** The outcome of listing one kind. */
export interface ListedLocks extends LockRows {
  readonly kind: LockKind;
  /** The node's time when the list ended, in Unix milliseconds. */
  readonly listedAtMs: number;
  /** Whether the user may read none of the keys. */
  readonly isDenied?: boolean;
  /** The Connect error code, if listing failed. */
  readonly code?: string | undefined;
  /** The error message, if listing failed. */
  readonly problem?: string;
}

/** A `ListResponse` in protobuf's JSON mapping. */
interface ListMessage {
  readonly entries?: readonly (KeyResponse & {
    textKey?: string;
    rawKey?: string;
    json?: unknown;
  })[];
}

const rowsMax = 50;
/** Locks are small, but users can store large values under the same prefixes. */
const bytesMax = 512 * 1_024;

/** Lists the first locks or elections with a name prefix. Rejects if the node is unreachable. */
export function listLocks(
  kind: LockKind,
  prefix: string,
  signal: AbortSignal,
): Promise<ListedLocks> {
  return retryWhileClockSettles(
    () => listOnce(kind, prefix, signal),
    // The Connect code of CLOCK_SKEW.
    ({ code }) => code === 'failed_precondition',
  );
}

/** The filter may also be a key, such as `lock:deploy`, which is how the other panels name a lock. */
function namePrefixOf(kind: LockKind, filter: string): Uint8Array {
  const bytes = keyBytes(filter.replace(waitersSuffix, ''));
  const { keyPrefix } = new LockListing(kind, '', 0);
  return startsWith(bytes, keyPrefix) ? bytes.subarray(keyPrefix.length) : bytes;
}

async function listOnce(kind: LockKind, prefix: string, signal: AbortSignal): Promise<ListedLocks> {
  const listing = new LockListing(kind, namePrefixOf(kind, prefix), rowsMax);
  const rawPrefix = btoa(String.fromCharCode(...listing.keyPrefix));
  const request = { rawPrefix, limit: listing.keysMax };
  const response = await callStream('KeyValueService/List', request, signal);
  const clockOffsetMs = clockOffsetOf(response);
  const listed = () => ({ kind, listedAtMs: Date.now() + clockOffsetMs });
  let receivedBytes = 0;
  for await (const [{ entries = [], error }, bytes] of messagesOf<ListMessage>(response)) {
    if (error !== undefined) {
      const isDenied = error.code === 'permission_denied';
      const problem = withoutDetails(error.message ?? `HTTP ${response.status}`);
      return { ...listed(), rows: [], isTruncated: false, isDenied, code: error.code, problem };
    }
    for (const { textKey, rawKey = '', json, expireTime } of entries) {
      const expireTimeMs = expireTime === undefined ? undefined : Date.parse(expireTime);
      listing.add({ key: textKey ?? bytesOf(rawKey), json, expireTimeMs });
    }
    receivedBytes += bytes;
    if (receivedBytes >= bytesMax) break;
  }
  return { ...listed(), ...listing.finish(receivedBytes >= bytesMax) };
}
