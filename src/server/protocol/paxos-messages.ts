import type { Condition } from '../../model/condition.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';

/** The steps of a conditional write before its record is stored; see `agreement`. */
export type VoteRequest =
  | {
      /**
       * Asks for a promise to accept nothing under a lower ballot, and for what is held and was
       * accepted of the key. A replica where the condition does not hold promises nothing, so that
       * whoever fails does not disturb whoever succeeds.
       */
      readonly operation: 'prepare';
      readonly key: Uint8Array;
      readonly ballot: Version;
      readonly condition: Condition | undefined;
      /** The time of day that decides what has expired; `undefined` if the coordinator cannot tell. */
      readonly judgedAtMs: number | undefined;
      /** Whether the answer is to have the value however long it is. */
      readonly isValueWanted: boolean;
      /** The earlier try of the same request that the replica is to tell about. */
      readonly attempt: EarlierTry | undefined;
    }
  | {
      /** Asks to accept a record as the next version of the key. No read sees it before it is stored. */
      readonly operation: 'accept';
      readonly key: Uint8Array;
      readonly ballot: Version;
      readonly proposal: VersionedValue;
      /**
       * Whether all others that a majority needs have accepted it: then it is chosen once this replica has,
       * which stores it at once, and names the version that it holds then.
       */
      readonly isDecisive?: boolean | undefined;
    }
  | {
      /** Lists what was accepted of the keys of some tokens, in key order. */
      readonly operation: 'list-proposals';
      /** Where the list starts; empty for the first key. */
      readonly key: Uint8Array;
      /** The tokens, as 256 bits. */
      readonly tokens: Uint8Array;
    };

/** A conditional write that may have been accepted before. */
export interface EarlierTry {
  /** The version that it was to get. */
  readonly version: Version;
  readonly requestId: string;
  readonly madeAt: bigint;
}

/**
 * What a replica knows of an earlier try: it was chosen for its version, or another request was; it was
 * accepted here, perhaps only under ballots of the node that asks, or certainly never; or that is too long
 * ago to tell.
 */
export type TryKnowledge =
  | 'chosen'
  | 'other'
  | 'accepted'
  | 'accepted-from-asker'
  | 'never'
  | 'forgotten';

/** What a replica has accepted of a key, and under which ballot. */
export interface Proposal {
  readonly ballot: Version;
  readonly record: VersionedValue;
}

/** The order in which proposals of a key are decided. */
export function byVersion(left: Proposal, right: Proposal): number {
  return compareVersions(left.record.version, right.record.version);
}

export interface KeyedProposal extends Proposal {
  readonly key: Uint8Array;
}

/** Acquires or releases the advisory lease that keeps proposers from preempting each other. */
export interface AdvisoryLeaseRequest {
  readonly operation: 'take-turn' | 'end-turn';
  readonly key: Uint8Array;
  /** Names the turn; random. */
  readonly round: bigint;
}

/** Replies to a {@link VoteRequest}. */
export type PaxosReply =
  | {
      readonly outcome: 'prepared';
      /** Whether the ballot is promised: not where the condition does not hold. */
      readonly isPromised: boolean;
      /** What the replica holds; that of a floor for an absent key. */
      readonly version: Version | undefined;
      readonly record: VersionedValue | undefined;
      /** Whether the record has its value: a long one is left out unless it is wanted. */
      readonly isWhole: boolean;
      /** What may be chosen already. */
      readonly proposal: Proposal | undefined;
      /** Of the earlier try that was asked about. */
      readonly known: TryKnowledge | undefined;
    }
  | {
      /** Nothing was promised or accepted, because a greater ballot is promised. */
      readonly outcome: 'outvoted';
      readonly promised: Version;
    }
  | {
      readonly outcome: 'proposals';
      /** A clock that no ballot which the replica has promised is newer than. */
      readonly promised: bigint;
      readonly proposals: readonly KeyedProposal[];
      /** Where the next slice begins; `undefined` after the last. */
      readonly next: Uint8Array | undefined;
    };
