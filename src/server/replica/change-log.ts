import type { Version } from '../../model/version.ts';
import { memoryBudget } from '../../runtime/resource-limits.ts';

/** Exceeding either limit discards the oldest entries. */
const entriesMax = 128 * 1024;
const keyBytesMax = 32 * 1024 * 1024;

/**
 * A ring buffer of changed keys and their versions, at consecutive positions.
 *
 * Versions are stored by column, so that the garbage collector need not copy and mark an entry
 * object, a version and a bigint for every write.
 */
export class ChangeLog {
  readonly #mapKeys: string[] = [];
  readonly #clocks = new BigUint64Array(entriesMax);
  readonly #nodes: string[] = [];
  readonly #versionNumbers: (number | undefined)[] = [];
  readonly #keyBytesMax: number;
  #first: number;
  #next: number;
  #keyBytes = 0;

  /**
   * @param first the position of the first entry.
   * @param memoryBytes see NodeContext.
   */
  constructor(first = 0, memoryBytes?: number) {
    this.#keyBytesMax = memoryBudget(keyBytesMax, memoryBytes);
    this.#first = first;
    this.#next = first;
  }

  /** The position of the oldest retained entry. */
  get first(): number {
    return this.#first;
  }

  /** The position that the next entry will get. */
  get next(): number {
    return this.#next;
  }

  append(mapKey: string, { clock, node, number }: Version): void {
    this.#keyBytes += mapKey.length;
    while (this.#next - this.#first === entriesMax || this.#keyBytes > this.#keyBytesMax) {
      this.#discardOldest();
    }
    const slot = this.#next++ % entriesMax;
    this.#mapKeys[slot] = mapKey;
    this.#clocks[slot] = clock;
    this.#nodes[slot] = node;
    this.#versionNumbers[slot] = number;
  }

  /** @param entry the position of a retained entry. */
  mapKeyAt(entry: number): string {
    return this.#mapKeys[entry % entriesMax] ?? '';
  }

  /** @param entry the position of a retained entry. */
  versionAt(entry: number): Version {
    const slot = entry % entriesMax;
    const clock = this.#clocks[slot] ?? 0n;
    const node = this.#nodes[slot] ?? '';
    const number = this.#versionNumbers[slot];
    return number === undefined ? { clock, node } : { clock, node, number };
  }

  *entries(): Iterable<readonly [mapKey: string, version: Version]> {
    for (let at = this.#first; at < this.#next; at++) yield [this.mapKeyAt(at), this.versionAt(at)];
  }

  /** Discards all entries. Positions are not reused. */
  clear(): void {
    while (this.#first < this.#next) this.#discardOldest();
  }

  #discardOldest(): void {
    this.#keyBytes -= this.mapKeyAt(this.#first).length;
    this.#mapKeys[this.#first++ % entriesMax] = '';
  }
}
