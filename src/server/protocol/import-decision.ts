/**
 * Decides what an import does with an exported record, given the record that the cluster holds.
 *
 * A plain record comes from a put or a delete, and keeps its version. A conditional record comes from
 * Paxos: its version has a `number`, which is its position in a chain of writes that share one clock,
 * and its `origin` holds its write time. It is imported as a plain record.
 *
 * An absent key reports the GC threshold as its version, and replicas refuse records below it. A record
 * from another cluster may therefore have to be raised: stored under a higher version that encodes the
 * original one.
 */
import { compareBytes } from '../../base/bytes.ts';
import { expireTimeMsMax } from '../../base/limits.ts';
import { murmur3 } from '../../model/murmur3.ts';
import { importedPrefix } from '../../model/node-names.ts';
import {
  clockToMs,
  compareVersions,
  isThresholdVersion,
  laterClock,
  type Version,
} from '../../model/version.ts';
import { madeAt, type Value, type VersionedValue } from '../../model/versioned-value.ts';

const anyRaisedPrefix = /^imported\.at\.[0-9a-f]+\./;
const nodeLengthMax = 63;

export type ImportDecision =
  /** The record is newer than anything that the cluster holds for the key. */
  | 'write'
  /** The cluster holds this record. */
  | 'present'
  /** The cluster holds a newer record. */
  | 'superseded'
  /** The record is below the GC threshold, so a purged tombstone may have deleted it. */
  | 'collected'
  /** The cluster holds another value under the same version. */
  | 'conflict';

/** @param raisedPrefix set if the record is from another cluster; see {@link raisedPrefixOf}. */
export function decideImport(
  exported: VersionedValue,
  current: VersionedValue | undefined,
  raisedPrefix?: string,
): ImportDecision {
  if (current === undefined) return 'write';
  if (isSameWrite(exported, current)) {
    if (!isSameValue(exported.value, current.value)) return 'conflict';
    return exported.origin === undefined ? 'present' : 'superseded';
  }
  const { version } = asPlainRecord(exported);
  const order = compareImported(version, current.version, raisedPrefix);
  if (order === 0) {
    const isEdited = exported.origin === undefined && !isSameValue(exported.value, current.value);
    return isEdited ? 'conflict' : 'present';
  }
  // A conditional version has the clock of the start of its chain, so its write time decides.
  if (order > 0 && (current.origin === undefined || version.clock > madeAt(current)))
    return 'write';
  return isThresholdVersion(current.version) ? 'collected' : 'superseded';
}

/**
 * The record to store. Paxos may assign a conditional version again, so such a record gets a plain
 * version made of its write time, its position in the chain and a hash of its value. Records from
 * several exports therefore keep their order, and importing one twice changes nothing.
 */
export function asPlainRecord(record: VersionedValue): VersionedValue {
  const { version, value } = record;
  if (version.number === undefined) return record;
  const position = version.number.toString(16);
  const content = value && `${value.kind} ${value.expireTimeMs} ${murmur3(value.bytes)}`;
  const hash = hexHash(content ?? '');
  const node = `${importedPrefix}${position.length.toString(16)}${position}.${hash}`;
  return { version: { clock: laterClock(madeAt(record), version.clock + 1n), node }, value };
}

/**
 * Gives a plain record the lowest version that replaces `current` and is not below the GC threshold.
 * Every put since the threshold therefore still wins. The node name holds the original version, as in
 * `imported.at.5e1f09c2.01a28332561d0000.db1`, so that repeated imports and several exports keep their order.
 */
export function withStorableVersion(
  record: VersionedValue,
  current: Version | undefined,
  threshold: bigint,
  raisedPrefix: string,
): VersionedValue {
  if (record.version.clock >= threshold && compareVersions(record.version, current) > 0)
    return record;
  const node = raisedNodeOf(record.version, raisedPrefix);
  const clock = laterClock(threshold, current?.clock ?? 0n);
  const isNewer = compareVersions({ clock, node }, current) > 0;
  return { version: { clock: isNewer ? clock : clock + 1n, node }, value: record.value };
}

/** Starts the node name of every version that the cluster with this ID has raised. */
export function raisedPrefixOf(clusterId: string): string {
  return `${importedPrefix}at.${hexHash(clusterId)}.`;
}

/** These names sort like the versions from which they are made. */
function raisedNodeOf({ clock, node }: Version, raisedPrefix: string): string {
  const name = `${raisedPrefix}${clock.toString(16).padStart(16, '0')}.${node.replace(anyRaisedPrefix, '')}`;
  if (name.length <= nodeLengthMax) return name;
  const hash = hexHash(node);
  return name.slice(0, nodeLengthMax - hash.length) + hash;
}

/** Compares another cluster's version with the original of a version that this cluster has raised. */
function compareImported(version: Version, current: Version, raisedPrefix?: string): number {
  const isRaised =
    raisedPrefix && current.number === undefined && current.node.startsWith(raisedPrefix);
  const comparable = isRaised
    ? { clock: current.clock, node: raisedNodeOf(version, raisedPrefix) }
    : version;
  return compareVersions(comparable, current);
}

function hexHash(text: string): string {
  return (murmur3(Buffer.from(text)) >>> 0).toString(16);
}

/** Whether two values are equal. An expired value whose bytes were dropped matches any bytes. */
export function isSameValue(left: Value | undefined, right: Value | undefined): boolean {
  if (left === undefined || right === undefined) return left === right;
  if (exportedExpiry(left) !== exportedExpiry(right)) return false;
  if (left.isDropped || right.isDropped) return true;
  return left.kind === right.kind && compareBytes(left.bytes, right.bytes) === 0;
}

/** Exports and imports clamp an expiry time, but earlier releases stored later ones. */
function exportedExpiry({ expireTimeMs }: Value): number | undefined {
  return expireTimeMs && Math.min(expireTimeMs, expireTimeMsMax);
}

/** Separate clusters issue the same conditional versions, so the write times must match too. */
function isSameWrite(left: VersionedValue, right: VersionedValue): boolean {
  const isSameTime = clockToMs(madeAt(left)) === clockToMs(madeAt(right));
  return isSameTime && compareVersions(left.version, right.version) === 0;
}
