import type { Version } from '../../model/version.ts';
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
  readonly isLongPoll: boolean;
}

/**
 * An offset in a replica's change log. It is meaningless in another log, such as the one created
 * after a crash.
 */
export interface ChangePosition {
  /** The random ID of the process run that issued the position. */
  readonly runId: bigint;
  readonly number: number;
}

/** A replica's change log, as one process run passes it to the next. */
export interface SavedChanges {
  /** The final position of each run that has written to the log. */
  readonly runs: readonly ChangePosition[];
  /** The number of the first entry. */
  readonly first: number;
  /** May be iterated once. */
  readonly entries: Iterable<readonly [mapKey: string, version: Version]>;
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
