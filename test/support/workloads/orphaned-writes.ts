import { bytesToMapKey } from '../../../src/base/bytes.ts';
import { formatVersion, type Version } from '../../../src/model/version.ts';

/**
 * Finds puts and deletes that a slow disk first stores after their coordinator has restarted. Such a write
 * was never acknowledged. The repair that follows the restart may run before the write is stored, so only a
 * read or anti-entropy copies it to the other replicas.
 */
export class OrphanedWrites {
  /** How often each node has started. */
  readonly #starts = new Map<string, number>();
  /** For each write that has reached a replica, the start of its coordinator in which it was sent. */
  readonly #received = new Map<string, number | undefined>();
  readonly #stored = new Set<string>();
  readonly #orphans = new Set<string>();

  addStart(node: string): void {
    this.#starts.set(node, (this.#starts.get(node) ?? 0) + 1);
  }

  /** Call only for an unconditional write, whose version names its coordinator. */
  addReceived(key: Uint8Array, version: Version): void {
    const id = idOf(key, version);
    if (!this.#received.has(id)) this.#received.set(id, this.#starts.get(version.node));
  }

  addStored(key: Uint8Array, version: Version): void {
    const id = idOf(key, version);
    if (this.#stored.has(id)) return;
    this.#stored.add(id);
    if (this.#received.has(id) && this.#received.get(id) !== this.#starts.get(version.node))
      this.#orphans.add(id);
  }

  has(key: Uint8Array, version: Version): boolean {
    return this.#orphans.has(idOf(key, version));
  }
}

function idOf(key: Uint8Array, version: Version): string {
  return `${formatVersion(version)} ${bytesToMapKey(key)}`;
}
