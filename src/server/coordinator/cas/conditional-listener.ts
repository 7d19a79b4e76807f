import type { QuorateError } from '../../../base/quorate-error.ts';
import type { ConditionalResult } from '../../../model/request.ts';
import type { Version } from '../../../model/version.ts';
import type { CachedBallot } from './prepare-core.ts';

/** Receives the progress and the outcome of one conditional write. */
export interface ConditionalListener {
  readonly onResult: (result: ConditionalResult) => void;
  readonly onError: (error: QuorateError) => void;
  /** Called with `true` when a decisive accept is sent, and with `false` when one is refused. */
  readonly onDecisive: (mayStore: boolean) => void;
  /**
   * The commit of a chosen record starts. `onStored` follows once every replica has acknowledged it
   * or has a hint.
   *
   * @param isStored whether a decisive acceptor has already stored the record.
   */
  readonly onStore: (isStored: boolean) => void;
  readonly onStored: () => void;
  /** The next write of the key may use this ballot. */
  readonly onBallotCached: (cached: CachedBallot) => void;
  /** Another coordinator is writing the key under a greater ballot. The write waits for `retry`. */
  readonly onPreempted: (ballot: Version, retry: () => void) => void;
  /** The write waits for an unresponsive replica or a lock's lease, so the next queued write may start. */
  readonly onBlocked: () => void;
  /**
   * An accept phase starts.
   *
   * @param inherited the ballot of the in-progress proposal that it completes, if any.
   */
  readonly onPropose: (inherited: Version | undefined) => void;
}
