import { assert } from '../base/assert.ts';
import { isKeyLength } from '../base/limits.ts';
import {
  expireTimeIn,
  isLasting,
  isPlain,
  isRecord,
  kindIn,
  recordIn,
  serializeRecord,
  valueStartOf,
  versionIn,
} from './record-layout.ts';
import type { Version } from './version.ts';
import type { KeyedRecord, ValueKind, VersionedValue } from './versioned-value.ts';

/** A view of one key and its encoded record within a shared buffer. */
export class PackedRecord implements KeyedRecord {
  readonly memory: Buffer;
  readonly keyStart: number;
  /** Where the key ends and the record begins; see `record-layout.ts`. */
  readonly start: number;
  readonly end: number;

  constructor(memory: Buffer, keyStart: number, start: number, end: number) {
    this.memory = memory;
    this.keyStart = keyStart;
    this.start = start;
    this.end = end;
  }

  static of({ key, record }: KeyedRecord): PackedRecord {
    const memory = Buffer.concat([key, serializeRecord(record)]);
    return new PackedRecord(memory, 0, key.length, memory.length);
  }

  get key(): Uint8Array {
    return this.memory.subarray(this.keyStart, this.start);
  }

  /** The key as `bytesToMapKey` returns it. */
  get mapKey(): string {
    return this.memory.toString('latin1', this.keyStart, this.start);
  }

  get record(): VersionedValue {
    return recordIn(this.memory.subarray(this.start, this.end));
  }

  get version(): Version {
    return versionIn(this.memory.subarray(this.start, this.end));
  }

  get expireTimeMs(): number | undefined {
    return expireTimeIn(this.memory.subarray(this.start, this.end));
  }

  /** The kind of its value; `undefined` for a tombstone. */
  get kind(): ValueKind | undefined {
    return kindIn(this.memory, this.start);
  }

  get valueStart(): number {
    return valueStartOf(this.memory, this.start);
  }

  /** The combined size of the key and the record, in bytes. */
  get length(): number {
    return this.end - this.keyStart;
  }

  /** Whether the record is a value without a TTL, written unconditionally. */
  get isPlain(): boolean {
    return isPlain(this.memory, this.start);
  }

  /** Whether it has a value that never expires. */
  get isLasting(): boolean {
    return isLasting(this.memory, this.start);
  }
}

/** Compares two keys in place: negative, 0 or positive. */
export function compareKeys(left: PackedRecord, right: PackedRecord): number {
  const [leftMemory, rightMemory] = [left.memory, right.memory];
  const leftEnd = left.start;
  const rightEnd = right.start;
  let [leftAt, rightAt] = [left.keyStart, right.keyStart];
  while (leftAt < leftEnd && rightAt < rightEnd) {
    const order = (leftMemory[leftAt++] ?? 0) - (rightMemory[rightAt++] ?? 0);
    if (order !== 0) return order;
  }
  return leftEnd - leftAt - (rightEnd - rightAt);
}

/**
 * A sequence of keys and encoded records. List requests pass it from storage to the client without
 * decoding each value. Each entry is:
 *
 *     2 bytes   length k of the key
 *     4 bytes   length r of the record
 *     k         the key
 *     r         the record in its storage format; the checksum is not valid
 */
export class PackedRecords {
  readonly bytes: Buffer;
  readonly entries: readonly PackedRecord[];

  private constructor(bytes: Buffer, entries: readonly PackedRecord[]) {
    this.bytes = bytes;
    this.entries = entries;
  }

  /** @returns `undefined` if the bytes are malformed. */
  static from(bytes: Buffer): PackedRecords | undefined {
    const entries: PackedRecord[] = [];
    for (let at = 0; at < bytes.length;) {
      if (at + headerBytes > bytes.length) return undefined;
      const keyStart = at + headerBytes;
      const start = keyStart + bytes.readUInt16BE(at);
      const end = start + bytes.readUInt32BE(at + 2);
      const isKey = isKeyLength(start - keyStart);
      if (!isKey || end > bytes.length || !isRecord(bytes, start, end)) return undefined;
      entries.push(new PackedRecord(bytes, keyStart, start, end));
      at = end;
    }
    return new PackedRecords(bytes, entries);
  }
}

/** Builds {@link PackedRecords}. */
export class RecordPacker {
  #memory = scratch;
  #end = 0;

  /** @param record in its storage format. */
  add(key: Uint8Array, record: Uint8Array): void {
    const bytes = headerBytes + key.length + record.length;
    if (this.#end + bytes > this.#memory.length) this.#grow(bytes);
    const memory = this.#memory;
    memory.writeUInt16BE(key.length, this.#end);
    memory.writeUInt32BE(record.length, this.#end + 2);
    memory.set(key, this.#end + headerBytes);
    memory.set(record, this.#end + headerBytes + key.length);
    this.#end += bytes;
  }

  /** Adds a record without the bytes of its value. */
  addOutline(key: Uint8Array, record: Uint8Array): void {
    this.add(key, record.subarray(0, valueStartOf(record)));
  }

  /** Copies the added records into a new buffer. */
  copy(): Buffer {
    return Buffer.from(this.#memory.subarray(0, this.#end));
  }

  packed(): PackedRecords {
    const packed = PackedRecords.from(this.copy());
    assert(packed !== undefined, 'packed records are well formed');
    return packed;
  }

  #grow(bytes: number): void {
    const larger = Buffer.allocUnsafe(2 * (this.#memory.length + bytes));
    larger.set(this.#memory.subarray(0, this.#end));
    this.#memory = larger;
  }
}

const headerBytes = 6;
/** Shared by all packers, which is safe because packing is synchronous. */
const scratch = Buffer.allocUnsafe(512 * 1024);
