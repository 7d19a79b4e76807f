import { clockOffset, nameOffset, numberOffsetOf, sumBytes } from '../../../model/record-layout.ts';

/**
 * Adds up hashes of keys and their versions, as they are on the disk: 64 bits that are equal for two
 * replicas if they hold the same, in whatever order they come. There is a sum for each set of keys that is
 * to be compared. It is made for walks through millions of records, so it creates nothing and leaves their
 * values alone.
 *
 * The hashes depend on a number that all sides of a comparison use, and later ones do not. Should a difference
 * cancel itself out, as one in 2^64 does, a later comparison finds it.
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
   * @param record its bytes, as `record-layout.ts` has them.
   * @param to the numbers of the sums that it belongs to.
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

  /** The sums so far; the next ones begin at zero. */
  take(): readonly bigint[] {
    const sums = Array.from(this.#highs, (high, sum) => {
      return (BigInt(high >>> 0) << 32n) | BigInt((this.#lows[sum] ?? 0) >>> 0);
    });
    this.#highs.fill(0);
    this.#lows.fill(0);
    return sums;
  }
}

/** The sum of what two sums stand for. */
export function addSums(left: bigint, right: bigint): bigint {
  const high = BigInt.asUintN(32, (left >> 32n) + (right >> 32n));
  return (high << 32n) | BigInt.asUintN(32, left + right);
}

/** The last bytes would otherwise change the low bits alone. */
function mix(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  return mixed ^ (mixed >>> 13);
}

/** Those of FNV-1a and MurmurHash2: odd, so that no step loses anything. */
const highFactor = 0x01000193;
const lowFactor = 0x5bd1e995;
