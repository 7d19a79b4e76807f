import { clockOffset, nameOffset, numberOffsetOf, sumBytes } from '../../../model/record-layout.ts';

/**
 * Order-independent 64-bit sums of the hashes of keys and versions, one sum per compared key set.
 * Replicas with the same records get the same sum. Built for scans of millions of records: `add`
 * works on the encoded bytes, allocates nothing and does not read values.
 *
 * All participants in an anti-entropy round share a seed, and later rounds use another, so a
 * difference hidden by a hash collision is found later.
 */
export class VersionSums {
  readonly #highSeed: number;
  readonly #lowSeed: number;
  /** The hash of the key that is being added. */
  #highHash = 0;
  #lowHash = 0;
  readonly #highs: Int32Array;
  readonly #lows: Int32Array;
  readonly #coversValues: boolean;

  /** @param coversValues whether to include each record's checksum, which covers its value. */
  constructor(seed: bigint, count: number, coversValues = false) {
    this.#coversValues = coversValues;
    this.#highSeed = Number(seed >> 32n) | 0;
    this.#lowSeed = Number(seed & 0xffff_ffffn) | 0;
    this.#highs = new Int32Array(count);
    this.#lows = new Int32Array(count);
  }

  /**
   * @param record the encoded record; see `record-layout.ts`.
   * @param to indexes of the sums to add it to.
   */
  add(key: Uint8Array, record: Uint8Array, to: readonly number[]): void {
    this.#highHash = this.#highSeed;
    this.#lowHash = this.#lowSeed;
    this.#hash(key, 0, key.length);
    this.#hash(record, clockOffset, nameOffset + (record[nameOffset - 1] ?? 0));
    const numberOffset = numberOffsetOf(record);
    if (numberOffset !== undefined) this.#hash(record, numberOffset, numberOffset + 8);
    if (this.#coversValues) this.#hash(record, 0, sumBytes);
    const high = mix(this.#highHash);
    const low = mix(this.#lowHash);
    for (const sum of to) {
      this.#highs[sum] = (this.#highs[sum] ?? 0) + high;
      this.#lows[sum] = (this.#lows[sum] ?? 0) + low;
    }
  }

  #hash(bytes: Uint8Array, from: number, to: number): void {
    let high = this.#highHash;
    let low = this.#lowHash;
    for (let at = from; at < to; at++) {
      high = Math.imul(high ^ (bytes[at] ?? 0), highFactor);
      low = Math.imul(low ^ (bytes[at] ?? 0), lowFactor);
    }
    this.#highHash = high;
    this.#lowHash = low;
  }

  /** Returns the sums and resets them. */
  take(): readonly bigint[] {
    const sums = Array.from(this.#highs, (high, sum) => {
      return (BigInt(high >>> 0) << 32n) | BigInt((this.#lows[sum] ?? 0) >>> 0);
    });
    this.#highs.fill(0);
    this.#lows.fill(0);
    return sums;
  }
}

/** Combines the sums of two disjoint key sets. */
export function addSums(left: bigint, right: bigint): bigint {
  const high = BigInt.asUintN(32, (left >> 32n) + (right >> 32n));
  return (high << 32n) | BigInt.asUintN(32, left + right);
}

/** Finalizes a hash so that the last input bytes affect all of its bits. */
function mix(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  return mixed ^ (mixed >>> 13);
}

/** The multipliers of FNV-1a and MurmurHash2. Both are odd, so every step is invertible. */
const highFactor = 0x01000193;
const lowFactor = 0x5bd1e995;
