import { assert } from '../../base/assert.ts';

/** A set of a few nodes. Every request has several, so they are bits and not hash tables. */
export class NodeSet {
  readonly #candidates: readonly string[];
  #bits = 0;

  /** @param candidates all nodes that may be in it, 31 at most. */
  constructor(candidates: readonly string[]) {
    this.#candidates = candidates;
  }

  get size(): number {
    return countBits(this.#bits);
  }

  has(node: string): boolean {
    return (this.#bits & bitOf(node, this.#candidates)) !== 0;
  }

  add(node: string): void {
    this.#bits |= bitOf(node, this.#candidates);
  }
}

/** A map with a few nodes as keys, without a hash table for the same reason. */
export class NodeMap<Value> {
  readonly #candidates: readonly string[];
  readonly #values: (Value | undefined)[];
  #bits = 0;

  /** @param candidates all nodes that may be in it, 31 at most. */
  constructor(candidates: readonly string[]) {
    this.#candidates = candidates;
    // Allocated in full: an array that grows reserves room for 17.
    this.#values = new Array(candidates.length);
  }

  get size(): number {
    return countBits(this.#bits);
  }

  has(node: string): boolean {
    return (this.#bits & bitOf(node, this.#candidates)) !== 0;
  }

  get(node: string): Value | undefined {
    return this.#values[this.#candidates.indexOf(node)];
  }

  set(node: string, value: Value): void {
    this.#bits |= bitOf(node, this.#candidates);
    this.#values[this.#candidates.indexOf(node)] = value;
  }

  delete(node: string): void {
    this.#bits &= ~bitOf(node, this.#candidates);
    this.#values[this.#candidates.indexOf(node)] = undefined;
  }
}

/** The bit that stands for one of the candidates. */
export function bitOf(node: string, candidates: readonly string[]): number {
  const index = candidates.indexOf(node);
  assert(index >= 0 && index < bitsMax, 'a node is one of those that may be in the set');
  return 1 << index;
}

/** How many bits are set. */
export function countBits(bits: number): number {
  let count = 0;
  for (let rest = bits; rest !== 0; rest &= rest - 1) count++;
  return count;
}

const bitsMax = 31;
