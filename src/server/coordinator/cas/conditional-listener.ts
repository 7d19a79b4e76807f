import type { QuorateError } from '../../../base/quorate-error.ts';
import type { ConditionalResult } from '../../../model/request.ts';
import type { Version } from '../../../model/version.ts';
import type { CachedBallot } from './prepare-core.ts';

/** Receives the progress and the outcome of one conditional write. */
export interface ConditionalListener {
  readonly onResult: (result: ConditionalResult) => void;
  readonly onError: (error: QuorateError) => void;
  /** As in {@link AcceptanceOptions}. */
  readonly onDecisive: (mayStore: boolean) => void;
  /**
   * A write that others have to know of begins, and ends when all that replicas missed is kept.
   *
   * @param isStored whether a replica has stored it already.
   */
  readonly onStore: (isStored: boolean) => void;
  readonly onStored: () => void;
  /** The next write of the key may use this ballot. */
  readonly onKept: (kept: CachedBallot) => void;
  /** A replica has promised a greater ballot: the key is also written through another node. */
  readonly onPreempted: (ballot: Version) => void;
  /** Only a replica that is silent can tell what became of it: the next write of the key need not wait. */
  readonly onBlocked: () => void;
}
