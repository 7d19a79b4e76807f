/**
 * Checks every record that any replica has stored, including those that no read returned because a
 * later write replaced them.
 */
import { createHash } from 'node:crypto';
import { formatHex } from '../../../src/base/bytes.ts';
import { formatVersion, isThresholdVersion } from '../../../src/model/version.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';

/** Identifies a write by its request ID, or by a value that no other write of its key has. */
export type WriteIdentity = { readonly requestId: string } | { readonly value: Uint8Array };

export interface StoredRecord {
  readonly version: string;
  /** Set for a conditional write. */
  readonly requestId: string | undefined;
  /** See {@link contentOf}. `undefined` for a tombstone. */
  readonly content: string | undefined;
}

export class StoredRecords {
  /** By key, then by version. */
  readonly #records = new Map<string, Map<string, StoredRecord>>();
  readonly #conflicts = new Set<string>();
  /** By key; see {@link nameOf}. */
  readonly #denied = new Map<string, Set<string>>();

  /** Notes that a replica has stored a record, or has acknowledged it because it holds a newer one. */
  add(key: Uint8Array, { version, value, origin }: VersionedValue): void {
    // A threshold is not a write, and a dropped value is the remainder of a record stored earlier.
    if (isThresholdVersion(version) || value?.isDropped) return;
    const name = formatHex(key);
    const record = {
      version: formatVersion(version),
      requestId: origin?.requestId,
      content: value && contentOf(value.bytes),
    };
    const first = this.#records.getOrInsert(name, new Map()).getOrInsert(record.version, record);
    if (first.content === record.content && first.requestId === record.requestId) return;
    this.#conflicts.add(`key ${name}: both ${describe(first)} and ${describe(record)} are stored`);
  }

  /** Declares that a caller was told that its write was not applied, and will not send it again. */
  deny(key: Uint8Array, write: WriteIdentity): void {
    const denied = this.#denied.get(formatHex(key)) ?? new Set();
    this.#denied.set(formatHex(key), denied.add(nameOf(write)));
  }

  /** The records of a key, by version. */
  of(key: Uint8Array): ReadonlyMap<string, StoredRecord> {
    return this.#records.get(formatHex(key)) ?? new Map();
  }

  /** The versions under which a value is stored; `undefined` stands for a tombstone. */
  versionsOf(key: Uint8Array, value: Uint8Array | undefined): string[] {
    const wanted = value && contentOf(value);
    return [...this.of(key).values()].flatMap(({ content, version }) =>
      content === wanted ? version : [],
    );
  }

  /** @returns one message per violation. */
  problems(): string[] {
    const problems = [...this.#records].flatMap(([key, byVersion]) => {
      const records = [...byVersion.values()];
      return [...repeatsIn(records), ...deniedIn(records, this.#denied.get(key))].map(
        (problem) => `key ${key}: ${problem}`,
      );
    });
    return [...this.#conflicts, ...problems];
  }
}

/** A text that is equal for equal identities. */
export function nameOf(write: WriteIdentity): string {
  return 'value' in write ? `value ${contentOf(write.value)}` : `id ${write.requestId}`;
}

/** A short value as text, and a long one as its digest. */
export function contentOf(bytes: Uint8Array): string {
  if (bytes.length > 32) return `#${createHash('md5').update(bytes).digest('hex')}`;
  return String.fromCharCode(...bytes);
}

/** Finds the requests that took effect twice. */
function repeatsIn(records: readonly StoredRecord[]): string[] {
  const firsts = new Map<string | undefined, StoredRecord>();
  const conditional = records.filter(({ requestId }) => requestId !== undefined);
  for (const record of conditional.toReversed()) firsts.set(record.requestId, record);
  return conditional.flatMap((record) => {
    // A member of a batch that runs alone appends its position to the batch's ID.
    const batchId = /^(.+)\.\d+$/.exec(record.requestId ?? '')?.[1];
    const first = firsts.get(batchId) ?? firsts.get(record.requestId) ?? record;
    if (first === record) return [];
    return `one request is stored twice, as ${describe(first)} and as ${describe(record)}`;
  });
}

function deniedIn(records: readonly StoredRecord[], denied = new Set<string>()): string[] {
  const isDenied = ({ requestId, content }: StoredRecord) =>
    (requestId !== undefined && denied.has(`id ${requestId}`)) ||
    (content !== undefined && denied.has(`value ${content}`));
  return records
    .filter(isDenied)
    .map((record) => `${describe(record)} is stored, but was reported as not applied`);
}

function describe({ version, requestId, content }: StoredRecord): string {
  const request = requestId === undefined ? '' : ` of request ${requestId}`;
  return `${version} (${content === undefined ? 'deleted' : JSON.stringify(content)}${request})`;
}
