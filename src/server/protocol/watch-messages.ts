import type { KeyedVersion } from './data-messages.ts';

/** Requests the changes to a key range since a position in the replica's change log. */
export interface WatchPoll {
  readonly operation: 'watch';
  /** The first key of the range. */
  readonly key: Uint8Array;
  /** Exclusive end; `undefined` if unbounded. */
  readonly end: Uint8Array | undefined;
  /** `undefined` requests only the current position. */
  readonly since: ChangePosition | undefined;
  /** Whether this is a long poll, which waits for a change. */
  readonly isPatient: boolean;
}

/**
 * An offset in a replica's change log. It is meaningless in another log, such as the one created
 * after a restart.
 */
export interface ChangePosition {
  /** The random ID of the log. */
  readonly memory: bigint;
  readonly number: number;
}

/** The reply to a {@link WatchPoll}. */
export interface ChangesReply {
  readonly outcome: 'changes';
  /**
   * The changed keys with their current versions. A key that is being overwritten may be omitted; a
   * later reply reports it.
   */
  readonly changes: readonly KeyedVersion[];
  /** The position after these changes. */
  readonly position: ChangePosition;
  /** `false` if the log no longer reaches back to the requested position. */
  readonly isComplete: boolean;
  /** Whether the log continues after `position`. */
  readonly hasMore: boolean;
}
