import type { Version } from '../../model/version.ts';
import type { VersionedValue } from '../../model/versioned-value.ts';

/** Reads and writes of single keys. */
export type DataRequest =
  | {
      /**
       * `read-value` and `read-version` answer with what is durable. `query-version` may answer
       * with a version that is still being flushed, since it only serves to pick a greater one.
       */
      readonly operation: 'read-value' | 'read-version' | 'query-version';
      readonly key: Uint8Array;
    }
  | {
      /**
       * Asks for an upper bound on the clocks of all versions that the replica holds or is storing;
       * the answer is a floor version with that clock. A replica that does not know it, or whose
       * bound is too far ahead, refuses with `not-now`: then ask for one key with `query-version`.
       */
      readonly operation: 'query-clock';
    }
  | {
      /**
       * `store` brings a new write, which a replica refuses if it is too far ahead of its clock.
       * `spread` brings a version that already exists elsewhere (write-back, read repair, hints),
       * which is never refused for its clock.
       */
      readonly operation: 'store' | 'spread';
      readonly key: Uint8Array;
      readonly record: VersionedValue;
      /**
       * Whether a majority of the old replicas of a joint token holds it. Then it is no late message, and who
       * has not copied the token yet takes it however old it is.
       */
      readonly isHeld?: boolean | undefined;
    };

/** The reply to a successful read or write. */
export interface OkReply {
  readonly outcome: 'ok';
  /** What the replica holds after the request; `undefined` if nothing. */
  readonly version: Version | undefined;
  /** The answer to `read-value`; `undefined` if it holds no record. */
  readonly record: VersionedValue | undefined;
  /** The replica's real time when it answered. */
  readonly clockMs: number;
}

/** A key with its current version. */
export interface KeyedVersion {
  readonly key: Uint8Array;
  readonly version: Version;
}
