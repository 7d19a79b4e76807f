import { bytesToMapKey } from '../../../base/bytes.ts';
import { compareVersions, type Version } from '../../../model/version.ts';

/** The maximum age of a generation. */
const rememberedMs = 1_000;
/** Keys per generation. Only hot keys benefit, and long-lived entries burden the garbage collector. */
const rememberedMax = 512;

/**
 * The versions that a replica was recently compared with, so that a key that is read a thousand
 * times a second is not compared as often. A new version is always compared at once.
 *
 * There are two generations: the young one becomes the old one after a second, or when it is full.
 */
export class RecentComparisons {
  #young = new Map<string, Version>();
  #old = new Map<string, Version>();
  #youngFromMs = 0;

  /** Remembers a comparison. @returns whether it is needed, because it was not made recently. */
  isNew(key: Uint8Array, version: Version, nowMs: number): boolean {
    const ageMs = nowMs - this.#youngFromMs;
    if (ageMs >= rememberedMs || this.#young.size >= rememberedMax) {
      this.#old = ageMs < 2 * rememberedMs ? this.#young : new Map();
      this.#young = new Map();
      this.#youngFromMs = nowMs;
    }
    const mapKey = bytesToMapKey(key);
    if (compareVersions(this.#young.get(mapKey) ?? this.#old.get(mapKey), version) === 0) {
      return false;
    }
    this.#young.set(mapKey, version);
    return true;
  }

  /** Forgets a key whose comparison found a difference. */
  forget(key: Uint8Array): void {
    const mapKey = bytesToMapKey(key);
    this.#young.delete(mapKey);
    this.#old.delete(mapKey);
  }
}
