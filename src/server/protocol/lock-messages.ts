import type { AcquireQuery, LeaseHandle, Validity } from '../../model/lock-request.ts';

/**
 * After this long, a forwarded waiter returns to its own node. Forwarding gains nothing for so slow a
 * lock, and the limit removes the waiters of a broken link.
 */
export const forwardedWaitMsMax = 10_000;

/** How long a node may take for one lock operation before the other nodes stop forwarding to it. */
export function lockOperationMsMax(roundTripMs: number): number {
  return Math.min(300 + 4 * roundTripMs, 2_000);
}

/** A renewal or a release. The node that received the call has checked the lease's cluster ID. */
export interface HolderRequest extends Omit<LeaseHandle, 'clusterId'> {
  readonly operation: 'renew-lock' | 'release-lock';
}

/** The calls of LockService that a node forwards to a peer; see `locks/lock-forwarder.ts`. */
export type LockRequest =
  | ({
      /** Waits for a lock on behalf of a caller of `sender`. */
      readonly operation: 'acquire-lock';
      readonly sender: string;
      /** A random ID of this call. */
      readonly round: bigint;
    } & Pick<AcquireQuery, 'key' | 'ttlMs' | 'firstTtlMs' | 'label' | 'waiterId'>)
  | {
      /** Ends the wait of an `acquire-lock` request. */
      readonly operation: 'cancel-acquire';
      readonly round: bigint;
    }
  | {
      /** Names the holder ID that is being written for a waiter. Refused if the waiter has left. */
      readonly operation: 'offer-lock';
      readonly round: bigint;
      readonly holder: string;
    }
  | HolderRequest;

/** The reply to a {@link LockRequest}, unless it is refused. */
export interface LockReply {
  readonly outcome: 'lock';
  /** Whether a renewal or a release found the lease. */
  readonly isHeld: boolean;
  readonly grant?: (Pick<LeaseHandle, 'holder' | 'version'> & Validity) | undefined;
}

const operations: ReadonlySet<string> = new Set<LockRequest['operation']>([
  'acquire-lock',
  'cancel-acquire',
  'offer-lock',
  'renew-lock',
  'release-lock',
]);

export function isLockRequest(request: { readonly operation: string }): request is LockRequest {
  return operations.has(request.operation);
}
