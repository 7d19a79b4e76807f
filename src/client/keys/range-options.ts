import type { QuorateError } from '../../base/quorate-error.ts';
import type { KeyEntry } from '../transport/responses.ts';

/** Arguments and results of lists and watches. */

/** A key as text or bytes. Results use the same representation as the arguments. */
export type TextOrBytes = string | Uint8Array;

/** The key type of results. Widens a literal type such as `'user:'` to `string`. */
export type ResultKey<Given extends TextOrBytes> = Given extends string ? string : Uint8Array;

/**
 * A list or a watch. Leaving a `for await` loop closes it. If you call `next()` yourself, declare it
 * with `await using`.
 */
export interface ClosableIterable<Item> extends AsyncIterable<Item>, AsyncDisposable {}

/** Selects the keys to list; all keys by default. Keys are ordered by their bytes. */
export interface ListRange<Given extends TextOrBytes = string> {
  /** Lists only keys with this prefix. */
  readonly prefix?: Given | undefined;
  /** Inclusive lower bound. */
  readonly start?: Given | undefined;
  /** Exclusive upper bound. It must not be empty. */
  readonly end?: Given | undefined;
  /**
   * Resumes after the last key of an earlier list. A reverse list continues with smaller keys. An empty
   * key starts at the beginning, except in a view with a prefix. There it is a real key, which a forward
   * list skips and a reverse list refuses, so use `undefined` for the first page.
   */
  readonly startAfter?: Given | undefined;
  /** Maximum number of keys. */
  readonly limit?: number | undefined;
  /** Lists in descending order. */
  readonly reverse?: boolean | undefined;
  /** Omits the values, which is faster. */
  readonly keysOnly?: boolean | undefined;
}

/** A listed key and its metadata. */
export interface ListedKey<Key = string>
  extends Pick<KeyEntry<never>, 'version' | 'writeTimeMs' | 'expireTimeMs'> {
  readonly key: Key;
}

/** A listed key with its value and metadata. */
export interface ListedEntry<T, Key = string> extends ListedKey<Key> {
  readonly value: T;
}

/** Selects one key or a prefix to watch; all keys by default. */
export interface WatchRange<Given extends TextOrBytes = string> {
  readonly key?: Given | number | undefined;
  readonly prefix?: Given | undefined;
  /**
   * First yields all existing entries as `put` events, followed by a `current` event. Set it to wait for
   * a value: without it, the watch can miss changes made before its first `current` event.
   */
  readonly includeCurrent?: boolean | undefined;
}

/** Options of a watch. */
export interface WatchOptions {
  /** Aborting ends the iteration without an error. */
  readonly signal?: AbortSignal | undefined;
  /** Called with each failure that the watch retries, and with `undefined` once it has caught up again. */
  readonly onProblem?: ((problem: QuorateError | undefined) => void) | undefined;
}

/**
 * A watch event. Check `type` first: only `put` and `delete` events have a key.
 *
 * - `put`: the key now has this value.
 * - `delete`: the key was deleted or has expired, or its value was reported to `onInvalidValue`.
 * - `current`: the watch has caught up. Existing entries, if requested, have been delivered, and
 *   live changes follow.
 * - `restart`: the watch missed an unknown set of changes. Discard any state built from it. All
 *   existing entries follow as `put` events until `current`; keys not among them no longer exist.
 */
export type Change<T, Key = string> =
  | ({ readonly type: 'put' } & ListedEntry<T, Key>)
  | ({ readonly type: 'delete'; readonly value?: undefined } & ListedKey<Key>)
  | { readonly type: 'current' }
  | { readonly type: 'restart' };
