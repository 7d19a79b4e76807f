import { bytesToMapKey, mapKeyToBytes } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { scanTable, type TableChange, type Tables } from '../tables/tables.ts';
import type { VersionCache } from './version-cache.ts';

/**
 * The keys that await repair. The state survives a restart: either the stored row still fails its
 * checksum, or the transaction that overwrote it also wrote a {@link corruptionMarker}.
 */
export class CorruptKeys {
  readonly #known: VersionCache;
  readonly #keys = new Set<string>();
  readonly #listeners: ((key: Uint8Array) => void)[] = [];

  /** @param corruptAtStartup keys whose proposals or intents failed their checksums. */
  constructor(tables: Tables, known: VersionCache, corruptAtStartup: readonly Uint8Array[]) {
    this.#known = known;
    scanTable(tables, 'damaged', new Uint8Array(), ({ key }) => {
      this.#keys.add(bytesToMapKey(key));
      return true;
    });
    for (const key of corruptAtStartup) this.#keys.add(bytesToMapKey(key));
  }

  get size(): number {
    return this.#keys.size;
  }

  keys(): readonly Uint8Array[] {
    return [...this.#keys].map(mapKeyToBytes);
  }

  has(key: Uint8Array): boolean {
    return this.#keys.size > 0 && this.#keys.has(bytesToMapKey(key));
  }

  checkIntact(key: Uint8Array): void {
    if (this.has(key)) throw new QuorateError('RECORD_DAMAGED');
  }

  /** Calls the listener synchronously, once for each key found corrupt. */
  onFound(listener: (key: Uint8Array) => void): void {
    this.#listeners.push(listener);
  }

  /** Adds a key and invalidates its cached version. */
  report(key: Uint8Array): void {
    const mapKey = bytesToMapKey(key);
    const known = this.#known.find(mapKey);
    if (known !== undefined) known.durable = undefined;
    if (this.#keys.has(mapKey)) return;
    this.#keys.add(mapKey);
    // Listeners get a copy, because the caller may reuse the key's buffer.
    for (const listener of this.#listeners) listener(mapKeyToBytes(mapKey));
  }

  delete(key: Uint8Array): void {
    this.#keys.delete(bytesToMapKey(key));
  }
}

/** The row of the `damaged` table that marks a key as corrupt. */
export function corruptionMarker(key: Uint8Array): TableChange {
  return { table: 'damaged', key, value: new Uint8Array(0) };
}
