import { bytesToMapKey } from '../../../src/base/bytes.ts';
import {
  compareVersions,
  formatVersion,
  newerVersion,
  type Version,
} from '../../../src/model/version.ts';

/**
 * Finds puts and deletes that a slow disk first stores after their deadline, or after their coordinator has
 * restarted. Such a write is normally not acknowledged. The coordinator may have marked its token dirty instead of
 * keeping a hint, and that repair may run before the write is stored. Only a read or anti-entropy then
 * copies the write to the other replicas.
 */
export class OrphanedWrites {
  /** How often each node has started. */
  readonly #starts = new Map<string, number>();
  /** For each write that has reached a replica, whether its coordinator has given it up by now. */
  readonly #received = new Map<string, () => boolean>();
  readonly #stored = new Set<string>();
  readonly #orphans = new Set<string>();
  /** The newest acknowledged version of each key. */
  readonly #acknowledged = new Map<string, Version | undefined>();

  addStart(node: string): void {
    this.#starts.set(node, (this.#starts.get(node) ?? 0) + 1);
  }

  /** Call only for an unconditional write, whose version names its coordinator. */
  addReceived(key: Uint8Array, version: Version, isOverdue: () => boolean): void {
    const [id, start] = [idOf(key, version), this.#starts.get(version.node)];
    if (this.#received.has(id)) return;
    this.#received.set(id, () => isOverdue() || this.#starts.get(version.node) !== start);
  }

  addStored(key: Uint8Array, version: Version): void {
    const id = idOf(key, version);
    if (!this.#stored.has(id) && this.#received.get(id)?.()) this.#orphans.add(id);
    this.#stored.add(id);
  }

  addAcknowledged(key: Uint8Array, version: Version): void {
    const mapKey = bytesToMapKey(key);
    this.#acknowledged.set(mapKey, newerVersion(this.#acknowledged.get(mapKey), version));
  }

  /** Whether the newest of the replicas' versions is such a write, and no replica lacks an acknowledged one. */
  explains(key: Uint8Array, held: readonly (Version | undefined)[]): boolean {
    const newest = held.reduce(newerVersion, undefined);
    const acknowledged = this.#acknowledged.get(bytesToMapKey(key));
    if (held.some((version) => compareVersions(version, acknowledged) < 0)) return false;
    return newest !== undefined && this.#orphans.has(idOf(key, newest));
  }
}

function idOf(key: Uint8Array, version: Version): string {
  return `${formatVersion(version)} ${bytesToMapKey(key)}`;
}
