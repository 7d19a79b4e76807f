import type { KeyedVersion } from './data-messages.ts';

/** Asks what has been stored in a range of keys since a moment. */
export interface WatchPoll {
  readonly operation: 'watch';
  /** The first key of the range. */
  readonly key: Uint8Array;
  /** The key after the last one; `undefined` if there is none. */
  readonly end: Uint8Array | undefined;
  /** Since when; `undefined` for whoever only wants to know where the replica is. */
  readonly since: ChangePosition | undefined;
  /** Whether the answer may wait until there are changes. */
  readonly isPatient: boolean;
}

/**
 * A place in what a replica remembers of its changes: how many had been stored before it. The number
 * means nothing in another memory, such as that of the next run of its process.
 */
export interface ChangePosition {
  /** Random. */
  readonly memory: bigint;
  readonly number: number;
}

/** The answer to a {@link WatchPoll}. */
export interface ChangesReply {
  readonly outcome: 'changes';
  /**
   * The keys that were stored, each with the version that the replica holds now. One that is being
   * replaced may be missing: then it comes again.
   */
  readonly changes: readonly KeyedVersion[];
  /** Where the replica is after them. */
  readonly position: ChangePosition;
  /** Whether these are all changes up to there: not if it has forgotten some. */
  readonly isComplete: boolean;
  /** Whether there are more already. */
  readonly hasMore: boolean;
}
