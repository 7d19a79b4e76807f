import type { KeyRange } from '../../model/key-range.ts';
import type { PackedRecords } from '../../model/packed-records.ts';

/**
 * Reads the next keys of some tokens in a range, tombstones included. Two replicas that hold the same keys
 * in the same versions answer with the same digests.
 */
export interface SliceRequest {
  readonly operation: 'read-slice';
  readonly range: KeyRange;
  /** All tokens that it is about, as 256 bits. */
  readonly tokens: Uint8Array;
  /** From the end of the range to its start. */
  readonly isReverse: boolean;
  /** How many keys at most, and how large their records may be together, but for the last one. */
  readonly limit: number;
  readonly bytesMax: number;
  /** The tokens whose records are sent. */
  readonly sent: Uint8Array;
  /** Whether their values are left out. */
  readonly isOutline: boolean;
  /** Sets of tokens, none of them in two. There is a digest for each. */
  readonly groups: readonly Uint8Array[];
}

/** A slice of the keys that a replica holds. */
export interface SliceReply {
  readonly outcome: 'slice';
  /** In the order that was asked for. */
  readonly records: PackedRecords;
  /** Each stands for the keys of one set of tokens and their versions. */
  readonly digests: readonly Uint8Array[];
  /** Keys in this slice whose records are damaged here; they are not among the others. */
  readonly damaged: readonly Uint8Array[];
  /** The key with which the slice ended before the range did. */
  readonly last: Uint8Array | undefined;
}
