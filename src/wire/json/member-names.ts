import { isDigit, zero } from './json-layout.ts';

/** JavaScript orders the names from 0 to this number numerically, before all other names. */
const arrayIndexMax = 2 ** 32 - 2;
/** Up to this many names, comparing all pairs is faster than building a set. */
const pairwiseNamesMax = 24;
const retainedNamesMax = 1_024;
const prototypeName = Buffer.from('__proto__');
const prototypeId = hashOf(prototypeName, 0, prototypeName.length);

/**
 * Checks that the members of JSON objects would pass through a JavaScript object unchanged. The
 * generated codec builds such objects, so it keeps one of several members with the same name, drops
 * `__proto__`, and moves array indexes to the front.
 *
 * Names are compared by hash. A collision only sends a value to the generated codec.
 */
export class MemberNames {
  /** The names of all open objects: a hash, or a negative number in the order of array indexes. */
  readonly #ids: number[] = [];
  #count = 0;

  /** Forgets the open objects, and frees the memory of a wide one. */
  clear(): void {
    this.#count = 0;
    if (this.#ids.length > retainedNamesMax) this.#ids.length = 0;
  }

  /** Starts an object, and returns the argument for {@link close}. */
  open(): number {
    return this.#count;
  }

  /** Adds a name, given as UTF-8, to the innermost object. */
  add(bytes: Uint8Array, start: number, end: number): void {
    const index = arrayIndexOf(bytes, start, end);
    this.#ids[this.#count++] = index < 0 ? hashOf(bytes, start, end) : index - arrayIndexMax - 1;
  }

  /** Ends the innermost object, and returns whether its members would be unchanged. */
  close(first: number): boolean {
    const ids = this.#ids;
    const end = this.#count;
    this.#count = first;
    const isSmall = end - first <= pairwiseNamesMax;
    for (let at = first; at < end; at++) {
      const id = ids[at] ?? 0;
      if (id === prototypeId) return false;
      if (id < 0 && at > first && id <= (ids[at - 1] ?? 0)) return false;
      if (isSmall && occursIn(ids, first, at, id)) return false;
    }
    return isSmall || new Set(ids.slice(first, end)).size === end - first;
  }
}

function occursIn(ids: readonly number[], start: number, end: number, id: number): boolean {
  for (let at = start; at < end; at++) if (ids[at] === id) return true;
  return false;
}

/** The array index that a name spells, or -1. */
function arrayIndexOf(bytes: Uint8Array, start: number, end: number): number {
  if (start === end || (bytes[start] === zero && end - start > 1)) return -1;
  let index = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? 0;
    if (!isDigit(byte)) return -1;
    index = index * 10 + (byte - zero);
  }
  return index <= arrayIndexMax ? index : -1;
}

/** FNV-1a, reduced to a non-negative small integer. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c_9dc5 | 0;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] ?? 0), 0x0100_0193);
  return hash >>> 1;
}
