import type { SyncEvent } from '../../client/keys/watch-call.ts';
import type { ListedResult } from '../../client/transport/responses.ts';

/** A key's new state, with the key in command-line syntax. */
export type Change = Omit<ListedResult, 'key'> & { readonly key: string };

const deleted = { value: undefined, version: '', writeTimeMs: undefined, expireTimeMs: undefined };

/**
 * Reduces the events of a watch to real changes, so that they can be counted. A resumed watch may
 * repeat an event. A restarted watch resends every key, and omits those that were deleted meanwhile.
 *
 * The watch must begin with the current values, because they are the basis of the comparison.
 */
export class WatchedVersions {
  /** The versions of the keys that exist. */
  readonly #versions = new Map<string, string>();
  /** The keys that existed at the last restart and have not been resent yet. */
  readonly #missing = new Set<string>();
  readonly #reportsCurrent: boolean;
  #hasCaughtUp = false;

  /** @param reportsCurrent whether the initial values count as changes. */
  constructor(reportsCurrent: boolean) {
    this.#reportsCurrent = reportsCurrent;
  }

  /** The changes that an event reveals. Of the sync events, only the first `current` is passed on. */
  take(event: Change | SyncEvent): readonly (Change | SyncEvent)[] {
    if (!('type' in event)) return this.#compare(event);
    if (event.type === 'restart') {
      for (const key of this.#versions.keys()) this.#missing.add(key);
      return [];
    }
    const deletions = [...this.#missing].flatMap((key) => this.#compare({ key, ...deleted }));
    if (this.#hasCaughtUp) return deletions;
    this.#hasCaughtUp = true;
    return [...deletions, event];
  }

  #compare(change: Change): readonly Change[] {
    const { key } = change;
    // A resumed watch may replay a delete from before it began, so deleting an absent key is no change.
    const version = change.value && change.version;
    this.#missing.delete(key);
    if (this.#versions.get(key) === version) return [];
    if (version === undefined) this.#versions.delete(key);
    else this.#versions.set(key, version);
    return this.#hasCaughtUp || this.#reportsCurrent ? [change] : [];
  }
}
