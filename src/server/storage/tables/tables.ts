import { assert } from '../../../base/assert.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { SpaceAlarm } from './disk-reserve.ts';
import type { StorageError } from './storage-error.ts';

/**
 * What is durable on one node: named tables, each an ordered map of bytes to bytes, that share one
 * log of transactions. It is all we need from an embedded database and no more, so that a simulator
 * can stand in for the disk.
 *
 * Reads are synchronous and see only what is durable: a write becomes visible when its promise
 * settles, never before its flush. Keys have 1 to 1,978 bytes.
 *
 * When the disk is full the state is `read-only`: writes are refused at once, a probe looks for
 * space every second. After any other failed write it is `failed` for good, and the process should
 * end: what the disk holds is unknown until it is opened again.
 */
export interface Tables {
  /** The value of a key, which the caller owns. */
  get(table: TableName, key: Uint8Array): Uint8Array | undefined;
  /** Like {@link get} without a copy: valid until the next call of any method, and read-only. */
  view(table: TableName, key: Uint8Array): Uint8Array | undefined;
  /** A slice in key order, which the caller owns. Long scans are made of many slices. */
  range(table: TableName, slice: RangeSlice): readonly Entry[];
  /**
   * Visits entries in key order from `start` on, itself included, until the visitor says false. The
   * visitor owns what it is given. It must not write or take long, since old pages are kept for it.
   */
  scan(table: TableName, start: Uint8Array, visit: (entry: Entry) => boolean): void;
  /**
   * Visits the entries of a range, forwards or backwards, until the visitor says false. The values are
   * valid only during the visit, in which no other method may be called.
   */
  visit(
    table: TableName,
    range: KeyRange,
    isReverse: boolean,
    visit: (key: Uint8Array, value: Uint8Array) => boolean,
  ): void;
  /** The first keys of a range, or its last in descending order, without reading their values. */
  keys(
    table: TableName,
    range: KeyRange,
    limit: number,
    isReverse?: boolean,
  ): readonly Uint8Array[];
  /** How many entries a table has, in constant time: roughly, while many changes are on their way. */
  count(table: TableName): number;
  /**
   * Makes changes durable, all or none. Changes of one turn of the event loop, and those that come
   * while a flush is going on, share one transaction and one flush, in the order of their calls.
   * The bytes must never change again: they may be kept.
   *
   * @param onBegin called when that transaction begins: until then a change may still be given
   * another value.
   * @param isPatient whether nobody waits: it goes with the next transaction, or on its own after 100 ms.
   * @throws StorageError when they are not durable.
   */
  write(changes: readonly TableChange[], onBegin?: () => void, isPatient?: boolean): Promise<void>;
  /**
   * The same, but durable on return. It blocks the process, so use it rarely, and it overtakes
   * writes that are still under way.
   *
   * @throws StorageError when they are not durable.
   */
  writeNow(changes: readonly TableChange[]): void;
  readonly state: TablesState;
  /** While this alarm is raised, callers must not store new values: the remaining space is for deletes. */
  readonly reserve?: SpaceAlarm | undefined;
  /**
   * Calls back for each new state, and at once if it is not `open`. `failed` is the last one, and
   * `error.cause` says why.
   */
  onState(listener: StateListener): void;
  /** Closes the tables once everything written is durable; nothing may be called after it. */
  close(): Promise<void>;
}

/**
 * The tables: records by key, keys found damaged, what was accepted of keys and not stored yet, hints,
 * and what a node knows about itself.
 */
export const tableNames = ['data', 'damaged', 'proposals', 'hints', 'meta'] as const;

/** One of the tables. */
export type TableName = (typeof tableNames)[number];

/** The longest key of a table. */
const tableKeyBytesMax = 1_978;

/** Whether writes are taken: not while the disk is full, and never again after it failed. */
export type TablesState = 'open' | 'read-only' | 'failed';

/** Gets a new state, and the error that led to it. */
export type StateListener = (state: TablesState, error: StorageError | undefined) => void;

/** A key with its value. */
export interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A value for a key, or its removal where `value` is `undefined`. */
export interface TableChange {
  readonly table: TableName;
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** A range of keys. */
export interface RangeSlice {
  /** The first key, itself included; the very first when empty. */
  readonly start: Uint8Array;
  /** How many entries at most. */
  readonly limit: number;
  /** The slice ends with the entry that takes its keys and values past this many bytes. */
  readonly bytesMax: number;
}

/** Stops a process that would write a key that no table can hold. */
export function checkChanges(changes: readonly TableChange[]): void {
  for (const { key } of changes) {
    const isKey = key.length > 0 && key.length <= tableKeyBytesMax;
    assert(isKey, 'the key of a table has 1 to 1,978 bytes');
  }
}

/** The `scan` of tables that can `visit`. */
export function scanByVisits(
  tables: Pick<Tables, 'visit'>,
  table: TableName,
  start: Uint8Array,
  visit: (entry: Entry) => boolean,
): void {
  tables.visit(table, { start, end: undefined }, false, (key, value) =>
    visit({ key, value: new Uint8Array(value) }),
  );
}

/** The `keys` of tables that can `visit`. */
export function collectKeys(
  tables: Pick<Tables, 'visit'>,
  table: TableName,
  { range, limit, isReverse }: KeySlice,
): readonly Uint8Array[] {
  const found: Uint8Array[] = [];
  if (limit > 0) tables.visit(table, range, isReverse, (key) => found.push(key) < limit);
  return found;
}

interface KeySlice {
  readonly range: KeyRange;
  readonly limit: number;
  readonly isReverse: boolean;
}

/** A slice of a table, collected with its `scan`. */
export function collectRange(
  tables: Pick<Tables, 'scan'>,
  table: TableName,
  slice: RangeSlice,
): readonly Entry[] {
  const found: Entry[] = [];
  let bytes = 0;
  if (slice.limit <= 0) return found;
  tables.scan(table, slice.start, (entry) => {
    found.push(entry);
    bytes += entry.key.length + entry.value.length;
    return found.length < slice.limit && bytes <= slice.bytesMax;
  });
  return found;
}
