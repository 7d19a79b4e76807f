import type { Version } from '../../model/version.ts';

/** The version of a key that a feed has settled. */
export interface KnownKey extends Version {
  /** Watchers up to this generation have been sent this state. */
  readonly generation: number;
  /** The latest synchronization that found the key or in which it was read. */
  readonly sync: number;
}

/** The memory of an entry, apart from the key's own bytes. */
export const keyEntryBytes = 120;
const numbersPerRow = 4;

/** A map of {@link KnownKey}s, stored by column because objects would take twice the memory. */
export class KeyTable {
  readonly #rows = new Map<string, number>();
  readonly #freeRows: number[] = [];
  readonly #nodes: string[] = [];
  #clocks = new BigUint64Array(0);
  /** For each row: the index of the node, the version's number, the generation and the sync. */
  #numbers = new Float64Array(0);
  #keyBytes = 0;

  get size(): number {
    return this.#rows.size;
  }

  /** An estimate of the memory in use. */
  get bytes(): number {
    return this.#keyBytes + this.size * keyEntryBytes;
  }

  has(mapKey: string): boolean {
    return this.#rows.has(mapKey);
  }

  /** Like `Map.keys`, the iterator tolerates changes. */
  keys(): Iterable<string> {
    return this.#rows.keys();
  }

  get(mapKey: string): KnownKey | undefined {
    const row = this.#rows.get(mapKey);
    if (row === undefined) return undefined;
    const [numbers, at] = [this.#numbers, row * numbersPerRow];
    return {
      clock: this.#clocks[row] ?? 0n,
      node: this.#nodes[numbers[at] ?? 0] ?? '',
      number: numbers[at + 1] ?? 0,
      generation: numbers[at + 2] ?? 0,
      sync: numbers[at + 3] ?? 0,
    };
  }

  set(mapKey: string, { clock, node, number = 0, generation, sync }: KnownKey): void {
    const row = this.#rows.get(mapKey) ?? this.#addRow(mapKey);
    const [numbers, at] = [this.#numbers, row * numbersPerRow];
    if (!this.#nodes.includes(node)) this.#nodes.push(node);
    this.#clocks[row] = clock;
    numbers[at] = this.#nodes.indexOf(node);
    numbers[at + 1] = number;
    numbers[at + 2] = generation;
    numbers[at + 3] = sync;
  }

  delete(mapKey: string): void {
    const row = this.#rows.get(mapKey);
    if (row === undefined) return;
    this.#rows.delete(mapKey);
    this.#freeRows.push(row);
    this.#keyBytes -= mapKey.length;
  }

  #addRow(mapKey: string): number {
    const row = this.#freeRows.pop() ?? this.size;
    if (row === this.#clocks.length) this.#grow(Math.ceil(1.5 * row) + 1);
    this.#rows.set(mapKey, row);
    this.#keyBytes += mapKey.length;
    return row;
  }

  #grow(rows: number): void {
    const [clocks, numbers] = [this.#clocks, this.#numbers];
    this.#clocks = new BigUint64Array(rows);
    this.#numbers = new Float64Array(rows * numbersPerRow);
    this.#clocks.set(clocks);
    this.#numbers.set(numbers);
  }
}
