/** ListEntries. It reads only local state, so it needs neither a quorum nor a cluster ID. */
import type {
  EntryCoverage,
  ListEntriesRequest,
  ListEntriesResponse,
} from '../../../generated/quorate/v1/cluster.ts';
import { asBuffer, keyAfter } from '../../base/bytes.ts';
import { isDecisionKey, isReservedKey, reservedKeys } from '../../model/decision-key.ts';
import { isWithin, type KeyRange } from '../../model/key-range.ts';
import type { RingView } from '../../model/ring.ts';
import { clockToMs } from '../../model/version.ts';
import { type KeyedRecord, recordBytes } from '../../model/versioned-value.ts';
import { entryToWire, firstMessageOf } from '../../wire/codecs/entry-proto.ts';
import type { StreamContext } from '../api/request/engine.ts';
import { Retained } from '../api/request/response-quota.ts';
import type { LinkSet } from '../peers/link-set.ts';
import type { Rebuild } from '../repair/rebuild.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import type { SnapshotTime } from '../storage/state/snapshot-time.ts';
import type { Bootstrap } from '../topology/bootstrap.ts';
import { withLazyEntries } from './record-scans.ts';
import { recordOverheadBytes } from './split-page.ts';

export interface ListEntriesComponents {
  readonly node: string;
  readonly bootstrap: Pick<Bootstrap, 'isBootstrapped'>;
  readonly gcThresholds: Pick<GcThresholdStore, 'gcThresholdOf'>;
  readonly links: Pick<LinkSet, 'isJoined'>;
  readonly rebuild: Pick<Rebuild, 'status'> | undefined;
  readonly ring: RingView;
  readonly snapshotTime: Pick<SnapshotTime, 'ms'>;
  readonly storage: Storage;
}

const sliceEntriesMax = 256;
const sliceBytesMax = 512 * 1024;

export function* listEntries(
  components: ListEntriesComponents,
  request: ListEntriesRequest,
  snapshotClusterId: string | undefined,
  { retain }: StreamContext,
): Iterable<ListEntriesResponse> {
  const { ring } = components;
  let remaining = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  let start: Uint8Array = request.pageToken;
  while (remaining > 0) {
    // The scan may find a corrupt record, after which the storage no longer reports its newest clock.
    const snapshotTimeMs =
      components.snapshotTime.ms ??
      (snapshotClusterId ? estimateSnapshotTimeMs(components) : undefined);
    const limit = Math.min(remaining, sliceEntriesMax);
    const slice = firstMessageOf(recordsFrom(components, start, limit, sliceBytesMax));
    // Each record is held twice: as it was read, and encoded.
    const bytesOf = ({ key, record }: KeyedRecord) =>
      2 * (recordBytes(key, record) + recordOverheadBytes);
    retain?.(new Retained(slice.reduce((sum, keyed) => sum + bytesOf(keyed), 0)));
    const last = slice.at(-1);
    const next = last && recordsFrom(components, keyAfter(last.key), 1, 0)[0]?.key;
    const coverage = request.withCoverage
      ? { ...coverageOf(components, { start, end: next }), snapshotClusterId, snapshotTimeMs }
      : undefined;
    yield withLazyEntries({ nextPageToken: Buffer.from(next ?? []), coverage }, () =>
      slice.map((keyed) => entryToWire(keyed, ring.current)),
    );
    if (next === undefined || request.withCoverage) return;
    start = next;
    remaining -= slice.length;
  }
}

/** The next records, without the decisions of transactions. The result is empty only at the end. */
function recordsFrom(
  { ring, storage }: ListEntriesComponents,
  start: Uint8Array,
  limit: number,
  bytesMax: number,
): readonly KeyedRecord[] {
  const records = storage.range({ start, limit, bytesMax });
  if (!ring.current.hasTransactions) return records;
  const visible = records.filter(({ key }) => !isReservedKey(key));
  if (visible.length > 0 || records.length === 0) return visible;
  return storage.range({ start: reservedKeys.end ?? start, limit, bytesMax });
}

/**
 * A batch's **coverage** tells `quorate salvage` whether a key that is missing from it was deleted: the
 * node has every live record of these tokens from before their GC thresholds, except the corrupt keys.
 * Each batch has its own, because GC, rebuilds and ring changes continue during a listing.
 */
function coverageOf(
  { bootstrap, gcThresholds, node, rebuild, ring, storage }: ListEntriesComponents,
  range: KeyRange,
): EntryCoverage {
  const held = rebuild?.status().isOver === false ? [] : ring.current.tokensHeld(node).tokens();
  const tokens = held.filter((token) => bootstrap.isBootstrapped(token));
  return {
    tokens,
    gcThresholdsMs: tokens.map((token) => clockToMs(gcThresholds.gcThresholdOf(token))),
    corruptKeys: storage.corrupt
      .keys()
      .filter((key) => isWithin(key, range) && !isDecisionKey(key))
      .map(asBuffer),
  };
}

/**
 * Releases up to 0.3.0 do not record the time of a snapshot. A node that they restored stores nothing until
 * its cluster forms, which sets a new version baseline, so the newest record or that baseline bounds it.
 */
function estimateSnapshotTimeMs({
  links,
  ring,
  storage,
}: ListEntriesComponents): number | undefined {
  const newest = storage.newestClock();
  if (newest === undefined) return undefined;
  const { versionBaseline } = ring.current;
  return clockToMs(links.isJoined && versionBaseline < newest ? versionBaseline : newest);
}
