/** Requests and results of LockService. */

/** A request for a lock or a leadership. */
export interface AcquireQuery {
  /** The key of the lock, which is valid UTF-8. */
  readonly key: Uint8Array;
  /** Whether waiters queue. */
  readonly isFair: boolean;
  readonly ttlMs: number;
  /** The TTL until the first renewal, if the caller has chosen one. At most `ttlMs`. */
  readonly firstTtlMs?: number | undefined;
  readonly label: string | undefined;
  readonly waiterId: string | undefined;
  readonly mayWait: boolean;
}

/** Everything that a node needs to renew or release a lease. Its holder keeps it. */
export interface LeaseHandle {
  /** The public ID of the issuing cluster. */
  readonly clusterId: string;
  readonly key: Uint8Array;
  readonly holder: string;
  /** The version that created the lease, which is the fencing token. */
  readonly version: string;
  readonly ttlMs: number;
}

/** How long a holder may work, from sending its request; `undefined` if it may not. */
export interface Validity {
  readonly validForMs: number | undefined;
}

export interface AcquireResult extends Validity {
  /** `undefined` if the lock is busy and the caller may not wait. */
  readonly lease: LeaseHandle | undefined;
}
