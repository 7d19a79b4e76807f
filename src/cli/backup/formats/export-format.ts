/**
 * Export format 2: the lines of `entry-line.ts`, with fields that reveal edits and truncation.
 *
 * Every record has `format` and a `checksum` of its fields. The last record also has `total`: the
 * number of records and the sum of their checksums. There is no header or trailer line, so the
 * file stays valid when sorted or concatenated with another export.
 * The export of an empty cluster is one line with only `format` and `total`.
 *
 * `cluster` is the exporting cluster's ID, a dot and a hash of that ID. It has its own hash because
 * `checksum` does not cover it.
 *
 * `total.afterSnapshot` is the time of the exporting node's latest snapshot, hashed in the same way.
 * It shows that the export is newer than that snapshot. Unlike the time of the export itself, it
 * leaves repeated exports of the same data identical. `total.oneInstant` says whether all records
 * were read as of one instant.
 */
import { hash } from 'node:crypto';
import type { EntryResult } from '../../../client/transport/responses.ts';
import { murmur3 } from '../../../model/murmur3.ts';
import { entryFields, type Fields } from '../../framework/entry-line.ts';
import { countOf } from '../../framework/progress-line.ts';

export const exportFormat = 2;

/** The fields that the checksum covers, in order. */
export const coveredFields: readonly string[] = [
  'format',
  'key',
  'token',
  'tombstone',
  'kind',
  'value',
  'text',
  'version',
  'writeTime',
  'expireTime',
];
const checksumDigits = 16;

/** Whether a line has any field that format 2 introduced. */
export function hasChecksum(fields: Fields): boolean {
  const isExportLine =
    'tombstone' in fields || 'token' in fields || 'checksum' in Object(fields['total']);
  return isExportLine && ('format' in fields || 'checksum' in fields);
}

/** Whether a record differs from what was exported. */
export function isEdited(fields: Fields): boolean {
  // A total without `oneInstant` is from an earlier release, whose members are all known.
  const members = Object.keys(Object(fields['total'])).join();
  if (!/oneInstant|^((records|checksum|afterSnapshot),?)*$/.test(members)) return true;
  if (hasChecksum(fields) && 'cluster' in fields && clusterIdOf(fields) === undefined) return true;
  try {
    return hasChecksum(fields) && fields['checksum'] !== checksumOf(fields);
  } catch {
    // A field is nested too deeply to serialize.
    return true;
  }
}

/** The ID of the cluster that exported a record; `undefined` if it is missing or corrupt. */
export function clusterIdOf({ cluster }: Fields): string | undefined {
  return parseHashed(cluster);
}

function formatHashed(text: string): string {
  return `${text}.${(murmur3(Buffer.from(text)) >>> 0).toString(16)}`;
}

function parseHashed(field: unknown): string | undefined {
  if (typeof field !== 'string') return undefined;
  const [text = ''] = field.split('.');
  return formatHashed(text) === field ? text : undefined;
}

function checksumOf(fields: Fields): string {
  const covered = JSON.stringify(coveredFields.map((name) => fields[name]));
  return hash('sha256', covered).slice(0, checksumDigits);
}

/** Tracks the records of an export while it is written or read. */
export class ExportTotals {
  readonly #found = { records: 0, sum: 0n };
  #declared: { records: number; sum: bigint } | undefined;
  #afterSnapshotMs: number | undefined;

  /** Whether any line of format 2 has been seen. */
  get isVerifiable(): boolean {
    return this.#found.records > 0 || this.#declared !== undefined;
  }

  /** Why the lines so far are not a complete export, if they are not. */
  get problem(): string | undefined {
    if (!this.isVerifiable) return undefined;
    const { records, sum } = this.#found;
    const found = countOf(records, 'record');
    if (this.#declared === undefined) return `it is truncated after ${found}`;
    if (this.#declared.records !== records) {
      return `it has ${found}, but was exported with ${countOf(this.#declared.records, 'record')}`;
    }
    const isSame = BigInt.asUintN(64, this.#declared.sum - sum) === 0n;
    return isSame ? undefined : 'some of its records were replaced';
  }

  /** A time before every export in the lines so far; `undefined` if unknown or one is incomplete. */
  get afterSnapshotMs(): number | undefined {
    return (this.problem === undefined && this.#afterSnapshotMs) || undefined;
  }

  /** Counts a line that was read. */
  add(fields: Fields): void {
    if (!hasChecksum(fields)) return;
    if ('key' in fields) {
      this.#found.records++;
      this.#found.sum += parseChecksum(fields['checksum']);
    }
    if (!('total' in fields)) return;
    const total: Fields = Object(fields['total']);
    this.#declared ??= { records: 0, sum: 0n };
    this.#declared.records += typeof total['records'] === 'number' ? total['records'] : 0;
    this.#declared.sum += parseChecksum(total['checksum']);
    const afterSnapshotMs = Number(parseHashed(total['afterSnapshot'])) || 0;
    this.#afterSnapshotMs = Math.min(afterSnapshotMs, this.#afterSnapshotMs ?? afterSnapshotMs);
  }

  /** Formats and counts a record. */
  formatLine(entry: EntryResult): string {
    // A resumed export may have begun before the snapshot that its later entries name.
    if (this.#found.records === 0) this.#afterSnapshotMs = entry.afterSnapshotMs;
    const cluster = entry.clusterId ? formatHashed(entry.clusterId) : undefined;
    const unsigned = { ...entryFields(entry), cluster, format: exportFormat };
    const fields = { ...unsigned, checksum: checksumOf(unsigned) };
    this.add(fields);
    return JSON.stringify(fields);
  }

  /** Adds the total to the last line; `line` is `undefined` for an empty export. */
  formatLastLine(line: string | undefined, oneInstant: boolean): string {
    const { records, sum } = this.#found;
    const checksum = BigInt.asUintN(64, sum).toString(16).padStart(checksumDigits, '0');
    const fields: Fields = line === undefined ? { format: exportFormat } : JSON.parse(line);
    const afterSnapshot = this.#afterSnapshotMs && formatHashed(String(this.#afterSnapshotMs));
    return JSON.stringify({ ...fields, total: { records, checksum, afterSnapshot, oneInstant } });
  }
}

/** The lines of a complete export. */
export async function* exportLines(
  batches: AsyncIterable<readonly EntryResult[]> | Iterable<readonly EntryResult[]>,
  isInstant = false,
): AsyncIterable<string> {
  const totals = new ExportTotals();
  let last: string | undefined;
  for await (const entries of batches) {
    for (const entry of entries) {
      if (last !== undefined) yield last;
      last = totals.formatLine(entry);
    }
  }
  yield totals.formatLastLine(last, isInstant);
}

function parseChecksum(text: unknown): bigint {
  return typeof text === 'string' && /^[0-9a-f]{16}$/.test(text) ? BigInt(`0x${text}`) : 0n;
}
