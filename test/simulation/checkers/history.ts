import type { ConsistencyLevel } from '../../../src/model/consistency-level.ts';

/**
 * One client operation and its observed outcome. The simulator and the nemesis both record
 * histories in this format, so they share the same checkers.
 *
 * Every put writes a unique text, so a value identifies its write, except on a counter.
 */
export interface Call {
  /** A client makes one call at a time. */
  readonly client: string;
  readonly key: string;
  /** A key that receives an `add` is a counter. */
  readonly kind: 'get' | 'put' | 'delete' | 'add';
  /**
   * The amount of an `add`; 1 by default. A counter whose increments state it may also have a TTL
   * and receive puts with an `expectedVersion`, and its successful calls must report versions.
   */
  readonly step?: number;
  readonly level: ConsistencyLevel;
  /** All times in a history come from the same clock. */
  readonly startMs: number;
  /** When the client received the outcome; `undefined` if it never did. */
  readonly endMs: number | undefined;
  /** An `uncertain` write may apply at any later time, or never. A `failed` one never applies. */
  readonly outcome: 'ok' | 'uncertain' | 'failed';
  /**
   * The value written or read, or the sum returned by an increment. `undefined` for a delete or an
   * absent key.
   */
  readonly text: string | undefined;
  /** Sorts lexicographically. Empty if the key was never written or the version is unknown. */
  readonly version: string;
  /** `false` for a key omitted from a list, which may still have a tombstone version. */
  readonly isVersionTold?: boolean;
  /** Expiry time of the value written or read, on the history's clock. */
  readonly expireTimeMs?: number;
  /**
   * The value that a conditional write expected; `text` is `undefined` for an absent key. A write
   * whose condition failed is recorded as a get.
   */
  readonly replaced?: { readonly text: string | undefined };
  /** The version in a write's condition, also if the condition failed. */
  readonly expectedVersion?: string;
  /**
   * The steps of a transaction share this object. A step without a write is recorded as a get. If a
   * condition fails, that step is a get, and all others have failed.
   */
  readonly transaction?: { readonly outcome: TransactionOutcome };
}

/** `unmet` means that a condition did not hold. */
export type TransactionOutcome = 'applied' | 'unmet' | 'failed' | 'uncertain';
