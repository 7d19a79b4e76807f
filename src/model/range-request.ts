import type { ConsistencyLevel } from './consistency-level.ts';
import type { KeyRange } from './key-range.ts';
import type { PackedRecord } from './packed-records.ts';
import type { ReadResult } from './request.ts';

/** What clients ask of a coordinator about many keys, and what they get. */

/** A list of the keys in a range that have a value. */
export interface ListQuery {
  readonly range: KeyRange;
  /** How many keys at most; all if `undefined`. */
  readonly limit: number | undefined;
  /** Whether the values may be left out. */
  readonly isKeysOnly: boolean;
  /** From the last key to the first. */
  readonly isReverse: boolean;
  readonly level: ConsistencyLevel;
}

/** The next keys of a list. */
export interface ListPart {
  readonly entries: readonly PackedRecord[];
  /** Whether the values are left out: those in the entries mean nothing. */
  readonly isKeysOnly: boolean;
}

/** The changes of the keys in a range. */
export interface WatchQuery {
  readonly range: KeyRange;
  /** Whether to send what is there first. */
  readonly includesCurrent: boolean;
  /** Where an earlier watch of the same range ended. */
  readonly position: Uint8Array | undefined;
}

/** A key with what a get would have read of it. */
export interface KeyedResult extends Omit<ReadResult, 'explanation'> {
  readonly key: Uint8Array;
}

/** What a watch tells; the contract says what it means. */
export interface WatchEvents {
  readonly changes: readonly KeyedResult[];
  readonly position: Uint8Array;
  readonly isCurrent: boolean;
  readonly isRestart: boolean;
}
