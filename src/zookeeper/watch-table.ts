import { assert } from '../base/assert.ts';
import type { ChangeKind } from './connection.ts';

/** Called once, when the data that was read may have changed. */
export type ZnodeListener = () => void;

const listenersMax = 100;

/**
 * The listeners for the watches of a connection. The client would add a listener for each read of a
 * znode and keep it until the watch fires, which may be never for a znode that is read every 10 s.
 * Here each function is kept only once, and all are dropped when the connection ends.
 */
export class WatchTable {
  readonly #listeners = new Map<string, Set<ZnodeListener>>();

  /** @returns a function that removes the listener, for reads that fail and leave no watch. */
  add(kind: ChangeKind, path: string, onChange: ZnodeListener): () => void {
    const key = `${kind} ${path}`;
    const listeners = this.#listeners.get(key) ?? new Set();
    const wasThere = listeners.has(onChange);
    listeners.add(onChange);
    assert(listeners.size <= listenersMax, 'a caller watches with the same function each time');
    this.#listeners.set(key, listeners);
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
