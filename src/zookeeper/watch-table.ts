import { assert } from '../base/assert.ts';
import type { ChangeKind } from './connection.ts';

/** Called once, when the data that was read may have changed. */
export type ZnodeListener = () => void;

const listenersMax = 100;

/**
 * The watch listeners of one connection, deduplicated by function. The client library retains a
 * listener per read until the watch fires, which leaks for an unchanging znode that is polled.
 */
export class WatchTable {
  readonly #listeners = new Map<string, Set<ZnodeListener>>();

  /** @returns a function that removes the listener, for reads that fail and leave no watch. */
  add(kind: ChangeKind, path: string, onChange: ZnodeListener): () => void {
    const key = `${kind} ${path}`;
    const listeners = this.#listeners.getOrInsert(key, new Set());
    const wasThere = listeners.has(onChange);
    listeners.add(onChange);
    assert(listeners.size <= listenersMax, 'a caller watches with the same function each time');
    return () => {
      if (!wasThere) listeners.delete(onChange);
      if (listeners.size === 0 && this.#listeners.get(key) === listeners) {
        this.#listeners.delete(key);
      }
    };
  }

  fire(kind: ChangeKind, path: string): void {
    const key = `${kind} ${path}`;
    const listeners = this.#listeners.get(key) ?? [];
    this.#listeners.delete(key);
    for (const listener of listeners) listener();
  }

  clear(): void {
    this.#listeners.clear();
  }
}
