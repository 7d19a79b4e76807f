import type { Version } from '../../model/version.ts';
import type { KeyedVersion } from './data-messages.ts';

/** Requests that find and repair differences between replicas. */
export type RepairRequest =
  | {
      /**
       * Lists the keys of some tokens with their versions, tombstones included, in key order, and
       * the keys whose records are damaged.
       */
      readonly operation: 'list';
      /** Where the list starts; empty for the first key. */
      readonly key: Uint8Array;
      /** Where it ends, this key excluded; `undefined` for the last one. */
      readonly end?: Uint8Array | undefined;
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
    }
  | DigestRequest
  | {
      /**
       * Sends keys with the versions that reads have returned. The replica answers with those for
       * which it holds another version.
       */
      readonly operation: 'compare';
      readonly compared: readonly ComparedVersion[];
    }
  | {
      /**
       * Asks a replica to copy what it lacks of some tokens from all their other replicas. Repeated
       * until the copy is done.
       */
      readonly operation: 'copy';
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
      /** Identifies this request for a copy across its repetitions; random. */
      readonly round: bigint;
    };

/**
 * Asks for digests of the next keys of some tokens and their versions. Two replicas that hold the same keys
 * of a range in the same versions have the same digest of it.
 */
export interface DigestRequest {
  readonly operation: 'digest';
  /** The first key of the range; empty for the very first. */
  readonly key: Uint8Array;
  /** The key after the last one; `undefined` if there is none. */
  readonly end: Uint8Array | undefined;
  /** The tokens, as 256 bits. */
  readonly tokens: Uint8Array;
  /** How many keys of the replica one digest stands for, whatever their tokens. */
  readonly partKeys: number;
  /** Whether the digests also cover record checksums. Older releases ignore this. */
  readonly coversValues?: true | undefined;
  /** Only digests of the same round can be compared. */
  readonly round: bigint;
  /** One digest is enough, which others may have had made: see SharedDigests for the number. */
  readonly firstNumber?: number | undefined;
}

/** Stands for the keys of a range, which begins where the one before it ends. */
export interface RangeDigest {
  /** The key behind the range; `undefined` if no key is left. */
  readonly end: Uint8Array | undefined;
  /** `undefined` if there is none, since something of the range is damaged or still being moved. */
  readonly sum: bigint | undefined;
  /** See SharedDigests; 0 for all others. */
  readonly number: number;
}

/** A key with the version that a read returned; `undefined` if it found nothing. */
export interface ComparedVersion {
  readonly key: Uint8Array;
  readonly version: Version | undefined;
}

/** Where a replica holds another version. */
export interface VersionDifference {
  /** The index of the key in the request. */
  readonly index: number;
  /** What the replica holds; `undefined` if nothing. */
  readonly version: Version | undefined;
}

/** Replies to a {@link RepairRequest}. */
export type RepairReply =
  | {
      readonly outcome: 'listed';
      readonly keys: readonly KeyedVersion[];
      /** Keys in this slice whose records are damaged here, so that their versions are unknown. */
      readonly damaged: readonly Uint8Array[];
      /** Where the next slice begins; `undefined` after the last. */
      readonly next: Uint8Array | undefined;
    }
  | {
      readonly outcome: 'digested';
      /** From the first key that was asked for on; they may end before the range does. */
      readonly digests: readonly RangeDigest[];
    }
  | {
      readonly outcome: 'compared';
      readonly differences: readonly VersionDifference[];
    }
  | {
      readonly outcome: 'copying';
      /** Whether a copy has succeeded that started after it was asked for; to `hand-over`, whether all is done. */
      readonly isDone: boolean;
    };
