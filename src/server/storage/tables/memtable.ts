import { bytesToMapKey } from '../../../base/bytes.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { NewerEntry } from './merged-visit.ts';
import { emptySortedMap, entriesWithin, type SortedMap } from './sorted-map.ts';

/** Values by map key. An `undefined` value is a deletion. */
type Changes = Map<string, Uint8Array | undefined>;

/**
 * The journaled changes of one table that are not yet checkpointed.
 *
 * Changes are kept in hash maps, because most are checkpointed before any scan needs their order.
 * The first scan builds a sorted index, which is maintained until the next checkpoint.
 */
export class Memtable {
  #active: Changes = new Map();
  /** Older changes that a checkpoint is writing, or failed to write. */
  #frozen: Changes = new Map();
  #index: SortedMap<Uint8Array | undefined> | undefined;

  get isEmpty(): boolean {
    return this.#active.size === 0 && this.#frozen.size === 0;
  }

  /** Returns the key's latest change, or `undefined` if the base table is current. */
  find(key: Uint8Array): { readonly value: Uint8Array | undefined } | undefined {
    if (this.isEmpty) return undefined;
    const mapKey = bytesToMapKey(key);
    if (this.#active.has(mapKey)) return { value: this.#active.get(mapKey) };
    return this.#frozen.has(mapKey) ? { value: this.#frozen.get(mapKey) } : undefined;
  }

  set(key: Uint8Array, value: Uint8Array | undefined): void {
    const mapKey = bytesToMapKey(key);
    this.#active.set(mapKey, value);
    this.#index?.set(mapKey, value);
  }

  /** The latest change of every key, unordered. Valid until the next modification. */
  changes(): ReadonlyMap<string, Uint8Array | undefined> {
    return this.#merged();
  }

  /** Iterates over the changes in a range, in key order. */
  within(range: KeyRange, isReverse: boolean): Iterator<NewerEntry> {
    if (this.#index === undefined) {
      this.#index = emptySortedMap();
      for (const [mapKey, value] of this.#merged()) this.#index.set(mapKey, value);
    }
    return entriesWithin(this.#index, range, isReverse);
  }

  /** Returns all changes for a checkpoint. They remain readable until {@link dropFrozen}. */
  freeze(): ReadonlyMap<string, Uint8Array | undefined> {
    this.#frozen = this.#merged();
    this.#active = new Map();
    return this.#frozen;
  }

  /** Discards the changes of a completed checkpoint. */
  dropFrozen(): void {
    this.#frozen = new Map();
    this.#index = undefined;
  }

  /** Discards the changes since the last {@link freeze}. */
  dropActive(): void {
    this.#active = new Map();
    this.#index = undefined;
  }

  #merged(): Changes {
    if (this.#frozen.size === 0) return this.#active;
    const merged = new Map(this.#frozen);
    for (const [mapKey, value] of this.#active) merged.set(mapKey, value);
    return merged;
  }
}
