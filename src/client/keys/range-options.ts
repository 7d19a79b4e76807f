import type { KeyEntry } from '../transport/responses.ts';

/** What a list or a watch is asked for, and what it tells. */

/** How a program names keys here. They come back in the same way: as text, or as bytes. */
export type Spelling = string | Uint8Array;

/** The spelling of the keys that come back, where `'user:'` was one that was given. */
export type SpelledLike<Given extends Spelling> = Given extends string ? string : Uint8Array;

/** The keys to list: all, without any of these. They come in the order of their bytes. */
export interface ListRange<Given extends Spelling = string> {
  /** Those that begin with this. */
  readonly prefix?: Given | undefined;
  /** Those from this key on, itself included. */
  readonly start?: Given | undefined;
  /** Those before this key. */
  readonly end?: Given | undefined;
  /** Goes on behind this key, the last one of an earlier list; in a reverse list before it. */
  readonly startAfter?: Given | undefined;
  /** How many at most. */
  readonly limit?: number | undefined;
  /** From the last key to the first. */
  readonly reverse?: boolean | undefined;
  /** Leaves out the values, which makes it faster. */
  readonly keysOnly?: boolean | undefined;
}

/** A key of a list. */
export interface ListedKey<Key = string>
  extends Pick<KeyEntry<never>, 'version' | 'writeTimeMs' | 'expireTimeMs'> {
  readonly key: Key;
}

/** A key of a list, and its value. */
export interface ListedEntry<T, Key = string> extends ListedKey<Key> {
  readonly value: T;
}

/** The keys to watch: one, those with a prefix, or all. */
export interface WatchRange<Given extends Spelling = string> {
  readonly key?: Given | number | undefined;
  readonly prefix?: Given | undefined;
  /** First tells all that is there, as puts, until a change of the type `current`. */
  readonly includeCurrent?: boolean | undefined;
}

/** How a watch ends. */
export interface WatchOptions {
  /** Ends the loop when it is aborted, without an error. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * What a watch tells. Look at the `type` first: only a put and a delete have a key.
 *
 * - `put`: the key has this value now.
 * - `delete`: the key was deleted, or has expired.
 * - `current`: all that was there has been told, if that was asked for, and from now on every change is.
 * - `restart`: changes were missed, and nobody knows which. Forget all that this watch has told: what is
 *   there comes again now, as puts, until `current`. Keys that are not among it are gone.
 */
export type Change<T, Key = string> =
  | ({ readonly type: 'put' } & ListedEntry<T, Key>)
  | ({ readonly type: 'delete'; readonly value?: undefined } & ListedKey<Key>)
  | { readonly type: 'current' }
  | { readonly type: 'restart' };
