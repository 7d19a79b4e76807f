import { assert } from '../../base/assert.ts';

/** A small set of nodes. It is a bitmask because every request allocates several. */
export class NodeSet {
  readonly #candidates: readonly string[];
  #bits = 0;

  /** @param candidates the possible members, at most 31. */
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

  delete(node: string): void {
    this.#bits &= ~bitOf(node, this.#candidates);
  }
}

/** A small map keyed by node, backed by an array to keep allocation cheap. */
export class NodeMap<Value> {
  readonly #candidates: readonly string[];
  readonly #values: (Value | undefined)[];
  #bits = 0;

  /** @param candidates the possible keys, at most 31. */
  constructor(candidates: readonly string[]) {
    this.#candidates = candidates;
    // Preallocated, because V8 reserves 17 slots when an empty array grows.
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
  assert(index >= 0 && index < bitsMax, 'the node is one of at most 31 candidates');
  return 1 << index;
}

/** How many bits are set. */
export function countBits(bits: number): number {
  let count = 0;
  for (let rest = bits; rest !== 0; rest &= rest - 1) count++;
  return count;
}

const bitsMax = 31;
