import type { Attempt } from './attempt.ts';
import type { Condition } from './condition.ts';
import type { ConsistencyLevel } from './consistency-level.ts';
import type { Version } from './version.ts';
import type { Origin, Value, VersionedValue } from './versioned-value.ts';

/** What clients ask of a coordinator about one key, and what they get. */

/** How long a request may take, and a way to stop it when its caller is gone. */
export interface CallContext {
  /** How long the caller waits, in milliseconds: over 0, at most 30,000. */
  readonly timeoutMs: number;
  /** Receives a callback that stops a read early. */
  readonly onCancel?: ((cancel: () => void) => void) | undefined;
  /** Tells who calls, for those who need to know. */
  readonly caller?: (() => Caller) | undefined;
}

/** What a call shows of whoever makes it. */
export interface Caller {
  /** Its `address:port`. */
  readonly peer: string;
  /** The header of this name. */
  readonly authorization: string | undefined;
}

interface RequestBase extends CallContext {
  /** 1 to 1,024 bytes. */
  readonly key: Uint8Array;
  readonly level: ConsistencyLevel;
  readonly isExplained: boolean;
}

/** A get. */
export interface ReadRequest extends RequestBase {
  /** A replica to ask whatever its distance, if it can be reached. */
  readonly asked?: string | undefined;
  /** Whether an expired value is answered as it is stored, in place of "absent". */
  readonly isRaw?: boolean;
}

/** A put, or a delete if `value` is `undefined`. */
export interface WriteRequest extends RequestBase {
  readonly value: Value | undefined;
  /** How long the value lives, in whole milliseconds over 0; without it, the value never expires. */
  readonly ttlMs?: number | undefined;
  /**
   * The version of a record that is restored as it was, expiry time included. Replicas that hold
   * something newer keep it, so that restoring a record twice changes nothing.
   */
  readonly version?: Version | undefined;
  /** Of a record that was a conditional write. */
  readonly origin?: Origin | undefined;
}

/**
 * A write that depends on what is there: a put or a delete if a condition holds, or an addition. Only
 * at QUORUM and ALL.
 */
export interface ConditionalRequest extends RequestBase {
  readonly change: ConditionalChange;
  /** Tells it from all other requests, 1 to 64 printable ASCII characters; one is made without it. */
  readonly requestId?: string | undefined;
  /** What an earlier try of the same request told when its outcome was uncertain. */
  readonly attempt?: Attempt | undefined;
  /** Whether to ask for promises even where the condition does not hold. */
  readonly isInsisting?: boolean | undefined;
}

/** What a conditional write does. */
export type ConditionalChange =
  | {
      readonly kind: 'write';
      /** What must hold of what is there. */
      readonly condition: Condition;
      /** What takes its place; `undefined` deletes. */
      readonly value: Value | undefined;
      readonly ttlMs?: number | undefined;
    }
  | {
      readonly kind: 'add';
      readonly by: bigint;
      /** For a batch: how far the number must be from the 64-bit limits so that no partial sum overflows. */
      readonly headroom?: bigint;
      /** How long the number lives, if the addition creates it. */
      readonly ttlMs?: number | undefined;
    };

/** A request as a client sends it, by the name of its method; the context comes with the call. */
export type KeyRequest =
  | ({ readonly kind: 'get' } & Omit<ReadRequest, keyof CallContext>)
  | ({ readonly kind: 'put' | 'delete' } & Omit<WriteRequest, keyof CallContext>)
  | ({ readonly kind: 'put' | 'delete' | 'increment' } & Omit<
      ConditionalRequest,
      keyof CallContext
    >);

export interface ReadResult {
  /**
   * The newest record, without a value if it is a tombstone or has expired; `undefined` if the key
   * was never written.
   */
  readonly record: VersionedValue | undefined;
  /** When the value expires or expired; `undefined` if it never does. */
  readonly expireTimeMs: number | undefined;
  readonly explanation: Explanation | undefined;
}

export interface WriteResult {
  readonly version: Version;
  readonly explanation: Explanation | undefined;
}

/** The outcome of a conditional write that is certain. */
export type ConditionalResult =
  | {
      readonly isApplied: true;
      /** What was stored. */
      readonly record: VersionedValue;
      readonly explanation: Explanation | undefined;
    }
  | {
      /** The condition did not hold: nothing was written. */
      readonly isApplied: false;
      /** What is there, as a get at the same level reads it. */
      readonly current: ReadResult;
    };

/** How a request was answered, as the coordinator saw it at that moment. */
export interface Explanation {
  readonly coordinator: string;
  readonly ringEpoch: number;
  readonly token: number;
  readonly consistency: ConsistencyLevel;
  /** How many replicas had to answer, and how many had. */
  readonly required: number;
  readonly received: number;
  readonly replicas: readonly ReplicaReport[];
  readonly writeBacks: number;
  readonly repairsStarted: number;
  readonly hintsStarted: number;
  /** Whether a newer write was there already. */
  readonly isSuperseded: boolean;
}

/** The outcome of asking one replica. */
export type ReplicaState = 'answered' | 'pending' | 'timed-out' | 'down' | 'failed' | 'not-asked';

/** What one replica answered. */
interface ReplicaReport {
  readonly node: string;
  readonly state: ReplicaState;
  readonly isHinted: boolean;
  /** The version that it holds, as text; empty if it has none or did not answer. */
  readonly version: string;
  /** How long its last answer took; 0 if it did not answer. */
  readonly milliseconds: number;
}
