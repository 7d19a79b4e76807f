import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import type { WireKeySpelling } from '../../wire/key-proto.ts';
import type { RequestOptions } from '../../wire/outgoing-request.ts';
import type { Credentials } from '../transport/credentials.ts';
import type { KeyEntry, WriteOutcome, Written } from '../transport/responses.ts';
import type { DeprecatedConnectOptions } from './deprecated.ts';
import type {
  Change,
  ListedEntry,
  ListedKey,
  ListRange,
  SpelledLike,
  Spelling,
  WatchOptions,
  WatchRange,
} from './range-options.ts';

/** Text, which stands for its UTF-8 bytes, or bytes. A whole number is its text: 7 and `'7'` are one key. */
export type Key = WireKeySpelling;

/** Unconditional access to single keys. Depend on this type where tests substitute a fake. */
export interface BasicKeyView<T> {
  /** The value of a key; `undefined` if it is absent. @throws QuorateError */
  get(key: Key, options?: CallOptions): Promise<T | undefined>;
  /** The value of a key with all that is known of it. @throws QuorateError */
  getEntry(key: Key, options?: ExplainOptions): Promise<KeyEntry<T>>;
  put(key: Key, value: T, options?: PutOptions): Promise<Written>;
  delete(key: Key, options?: ExplainOptions): Promise<Written>;
}

/** The keys with a prefix, which may be empty, and values of one type. */
export interface KeyView<T> extends BasicKeyView<T> {
  /** The values of many keys, in the order of the keys; `undefined` where one is absent. @throws QuorateError */
  getMany(keys: readonly Key[], options?: CallOptions): Promise<(T | undefined)[]>;
  /**
   * Stores a value if a condition holds, in one step: no other write can come between.
   *
   * @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome.
   */
  put(key: Key, value: T, options: PutOptions & PutCondition): Promise<WriteOutcome<T>>;
  /** Stores a value. @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome. */
  put(key: Key, value: T, options?: PutOptions & NoCondition): Promise<Written>;
  /**
   * Deletes a key if a condition holds, in one step: no other write can come between.
   *
   * @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome.
   */
  delete(key: Key, options: ExplainOptions & DeleteCondition): Promise<WriteOutcome<T>>;
  /** Deletes a key. @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome. */
  delete(key: Key, options?: ExplainOptions & NoCondition): Promise<Written>;
  /**
   * Changes a value: reads it, and stores what `change` makes of it unless somebody else has written
   * the key in the meantime; then again with what is there now.
   *
   * @param change gets `undefined` if the key is absent. It may run several times. What it throws ends
   *   the update, and nothing is stored.
   * @returns what was stored.
   * @throws QuorateError; its `mayHaveApplied` tells an uncertain outcome.
   */
  update(
    key: Key,
    change: (value: T | undefined) => T | Promise<T>,
    options?: PutOptions,
  ): Promise<Written & { readonly value: T }>;
  /**
   * Lists keys in order, with their values. Each is as a get would have read it at some moment during the
   * loop. If a node fails, another goes on behind the last key.
   *
   * @param options its `timeoutMs` says how long to go on while no node answers, not how long a list may take.
   * @throws QuorateError, in the loop
   */
  list<Given extends Spelling = string>(
    range?: ListRange<Given> & { readonly keysOnly?: false | undefined },
    options?: CallOptions,
  ): AsyncIterable<ListedEntry<T, SpelledLike<Given>>>;
  /** Lists keys in order, without their values. @throws QuorateError, in the loop */
  list<Given extends Spelling = string>(
    range: ListRange<Given>,
    options?: CallOptions,
  ): AsyncIterable<ListedKey<SpelledLike<Given>>>;
  /**
   * Tells what changes, until the loop is left or the signal is aborted. Every write that was acknowledged
   * at QUORUM arrives, or a newer one of the same key; never an older one. If a node fails, another goes on
   * where it was, for as long as it takes to find one.
   *
   * @throws QuorateError, in the loop
   */
  watch<Given extends Spelling = string>(
    range?: WatchRange<Given>,
    options?: WatchOptions,
  ): AsyncIterable<Change<T, SpelledLike<Given>>>;
  /**
   * Deletes all keys of the view, which must have a prefix. Keys that are written meanwhile may stay.
   *
   * @returns how many were deleted.
   * @throws QuorateError; some may be deleted by then.
   */
  clear(options?: CallOptions): Promise<number>;
}

/** What must be true of a key for a put: it is absent, or still has the version that was read. */
export type PutCondition =
  | { readonly ifAbsent: true; readonly ifVersion?: undefined }
  | { readonly ifVersion: string; readonly ifAbsent?: undefined };

/** What must be true of a key for a delete: it has a value, or still has the version that was read. */
export type DeleteCondition =
  | { readonly ifPresent: true; readonly ifVersion?: undefined }
  | { readonly ifVersion: string; readonly ifPresent?: undefined };

/** Keeps options with a condition from passing for others, whose result has no `applied`. */
export interface NoCondition {
  readonly ifAbsent?: undefined;
  readonly ifPresent?: undefined;
  readonly ifVersion?: undefined;
}

/** What can be chosen for one call. */
export interface CallOptions extends Pick<RequestOptions, 'consistency'> {
  /** How long to wait for the outcome, retries included; 2,000 by default, 30,000 at most. */
  readonly timeoutMs?: number | undefined;
  /**
   * Ends the call with CANCELLED when it is aborted. A write that was sent already may still be
   * applied; the error says so.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface ExplainOptions extends CallOptions, Pick<RequestOptions, 'explain'> {}

export interface PutOptions extends CallOptions, RequestOptions {}

export interface ViewOptions {
  /** Put before each key; its bytes count towards the length of the key. */
  readonly prefix?: string | undefined;
  /** The default level of its calls; the client's if left out. */
  readonly consistency?: ConsistencyLevel | undefined;
  /** The default timeout of its calls; the client's if left out. */
  readonly timeoutMs?: number | undefined;
}

export interface ConnectOptions extends Credentials, DeprecatedConnectOptions {
  /** The default level of all calls; QUORUM if left out. */
  readonly consistency?: ConsistencyLevel | undefined;
  /** The default timeout of all calls; 2,000 if left out, 30,000 at most. */
  readonly timeoutMs?: number | undefined;
  /** How long `connect` waits for a node that serves; by default 5,000 after DNS has responded. */
  readonly connectTimeoutMs?: number | undefined;
  /** The name or `host:port` of a node that gets all calls. */
  readonly coordinator?: string | undefined;
  /**
   * The cluster that the client may use. By default it is the first one reached, unless that keeps
   * its data in memory. `'first'` also pins an in-memory cluster, `'any'` follows a cluster that is
   * recreated, and the `clusterId` from `quorate status -o json` accepts only that cluster.
   */
  readonly clusterId?: string | undefined;
  /** Whether calls made at the same time share a message; true by default. */
  readonly pipelining?: boolean | undefined;
  /** Whether a slow read is also sent to a second node; true by default. */
  readonly hedging?: boolean | undefined;
}
