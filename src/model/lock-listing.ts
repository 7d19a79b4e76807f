/**
 * Turns the keys under `lock:` or `lead:` into the rows of `quorate locks` and of the dashboard.
 *
 * The caller lists the keys and escapes names and holders for display. The dashboard bundles this
 * module, so it must not use `Buffer`.
 */
import { encodeText } from '../base/bytes.ts';
import { keyBytes } from './key-bytes.ts';
import {
  isQueueState,
  type QueueState,
  ticketsPerClientMax,
  waitersSuffix,
} from './queue-state.ts';

/** Each kind needs its own List call, and a role may grant only one of them. */
export const lockKinds = ['lock', 'election'] as const;
export type LockKind = (typeof lockKinds)[number];

const keyPrefixes = { lock: 'lock:', election: 'lead:' } as const;

/** One entry of a List response. */
export interface ListedEntry {
  readonly key: string | Uint8Array;
  /** `undefined` if the value is text or bytes. */
  readonly json: unknown;
  readonly expireTimeMs: number | undefined;
}

/** One lock or election. */
export interface LockRow {
  readonly kind: LockKind;
  readonly name: Uint8Array;
  /** A `free` lock has only waiters. A `foreign` value names no holder, but blocks acquisition. */
  readonly state: 'held' | 'free' | 'foreign';
  /** `LABEL:ID`, as stored. */
  readonly holder?: string | undefined;
  readonly expireTimeMs?: number | undefined;
  /** `undefined` if unknown: elections have no queue, and a truncated list may end before it. */
  readonly waiters: number | undefined;
  /** Set if a client has used all its tickets, so that `waiters` is a lower bound. */
  readonly mayHaveMoreWaiters?: true | undefined;
}

/** The rows of one kind, ordered by name. */
export interface LockRows {
  readonly rows: readonly LockRow[];
  readonly isTruncated: boolean;
}

/** Collects the entries of one List call, without retaining their values. */
export class LockListing {
  /** The prefix for the List call. */
  readonly keyPrefix: Uint8Array;
  /** The limit for the List call: two keys per row, and one more to detect truncation. */
  readonly keysMax: number;
  readonly #kind: LockKind;
  readonly #rowsMax: number;
  /** By key, with one character per byte so that strings compare in key order. */
  readonly #rows = new Map<string, LockRow>();
  #lastKey = '';
  #keyCount = 0;

  constructor(kind: LockKind, namePrefix: string | Uint8Array, rowsMax: number) {
    this.keyPrefix = Uint8Array.from([...encodeText(keyPrefixes[kind]), ...keyBytes(namePrefix)]);
    this.keysMax = 2 * rowsMax + 1;
    this.#kind = kind;
    this.#rowsMax = rowsMax;
  }

  /** Adds the next entry, in ascending key order. */
  add({ key, json, expireTimeMs }: ListedEntry): void {
    const kind = this.#kind;
    const bytes = keyBytes(key);
    const name = Uint8Array.from(bytes.subarray(keyPrefixes[kind].length));
    this.#lastKey = String.fromCharCode(...bytes);
    this.#keyCount++;
    if (kind === 'lock' && this.#lastKey.endsWith(waitersSuffix) && isQueueState(json)) {
      this.#addQueue(name.subarray(0, -waitersSuffix.length), json);
      return;
    }
    const stored: unknown = Object(json).holder;
    const holder = typeof stored === 'string' ? stored : undefined;
    const state = holder === undefined ? 'foreign' : 'held';
    this.#rows.set(this.#lastKey, { kind, name, state, holder, expireTimeMs, waiters: undefined });
  }

  /** @param isAbandoned whether the caller stopped reading before the List call ended. */
  finish(isAbandoned = false): LockRows {
    const hasMoreKeys = isAbandoned || this.#keyCount >= this.keysMax;
    const rows = [...this.#rows]
      .sort(([left], [right]) => (left < right ? -1 : 1))
      .slice(0, this.#rowsMax)
      .map(([key, row]) => {
        const isQueueListed = !hasMoreKeys || key + waitersSuffix <= this.#lastKey;
        return row.kind === 'lock' && isQueueListed ? { ...row, waiters: row.waiters ?? 0 } : row;
      });
    return { rows, isTruncated: hasMoreKeys || this.#rows.size > this.#rowsMax };
  }

  #addQueue(name: Uint8Array, { tickets }: QueueState): void {
    const key = this.#lastKey.slice(0, -waitersSuffix.length);
    // A prefix that extends into the suffix matches the queue, but not its lock.
    if (tickets.length === 0 || key.length < this.keyPrefix.length) return;
    const counts = new Map<string, number>();
    for (const { client } of tickets) counts.set(client, (counts.get(client) ?? 0) + 1);
    this.#rows.set(key, {
      ...(this.#rows.get(key) ?? { kind: 'lock', name, state: 'free' }),
      waiters: tickets.length,
      mayHaveMoreWaiters:
        [...counts.values()].some((count) => count >= ticketsPerClientMax) || undefined,
    });
  }
}

/** The label of a holder, without the random ID that follows it. */
export function holderLabel(holder: string): string {
  const end = holder.lastIndexOf(':');
  return end > 0 ? holder.slice(0, end) : holder;
}

/** Formats the number of waiters, such as `3`, `64+` or `unknown`. */
export function formatWaiters({ waiters, mayHaveMoreWaiters }: LockRow): string {
  return `${waiters ?? 'unknown'}${mayHaveMoreWaiters ? '+' : ''}`;
}
