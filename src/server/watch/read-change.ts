import { mapKeyToBytes } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyedResult } from '../../model/range-request.ts';
import { compareVersions } from '../../model/version.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { WatchComponents } from './feed-context.ts';
import type { Reading } from './feed-core.ts';

const timeoutMs = 2_000;

/**
 * Reads a changed key for a watch feed. Errors are those of a get, and are returned, not thrown.
 *
 * An event must not show a write that a later read could miss, which normally takes a QUORUM read.
 * A version is **agreed** if a majority of the replicas has reported it as durable, which already
 * gives that guarantee. A version names exactly one value, so any replica that still holds the
 * version can supply it. A value with a TTL still needs a QUORUM read, which evaluates expiry. See
 * docs/adr/0015-watches.md.
 */
export async function readChange(
  context: WatchComponents,
  reading: Reading,
): Promise<KeyedResult | QuorateError> {
  const key = mapKeyToBytes(reading.mapKey);
  const fetched = reading.isAgreed ? await fetchAgreed(context, key, reading) : undefined;
  if (fetched !== undefined) return fetched;
  const [asked] = reading.holders;
  const request = { key, level: 'QUORUM', timeoutMs, isExplained: false, asked } as const;
  try {
    const { record, expireTimeMs } = await context.coordinator.get(request);
    return { key, record, expireTimeMs };
  } catch (error: unknown) {
    return QuorateError.from(error);
  }
}

/** Reads an agreed version from one replica; `undefined` if a QUORUM read is needed. */
async function fetchAgreed(
  context: WatchComponents,
  key: Uint8Array,
  { holders, version }: Reading,
): Promise<KeyedResult | undefined> {
  const holder = holders.includes(context.node) ? context.node : holders[0];
  if (holder === undefined) return undefined;
  const request = { operation: 'read-value', key } as const;
  const reply = await askReplica(context, holder, request, 'urgent', timeoutMs);
  const record = reply.outcome === 'ok' ? reply.record : undefined;
  // Values with a TTL go through the coordinator, which evaluates expiry.
  const isPlain = record !== undefined && record.value?.expireTimeMs === undefined;
  const isSame = isPlain && compareVersions(record.version, version) === 0;
  return isSame ? { key, record, expireTimeMs: undefined } : undefined;
}
