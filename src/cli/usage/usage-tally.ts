/**
 * Sums records by prefix. Records arrive in key order, so those of one prefix are adjacent. Keeping
 * only the current prefix and the largest finished ones gives exact results in bounded memory.
 */
import { formatKey } from '../../config/key-spelling.ts';

export interface SizedRecord {
  readonly key: Buffer;
  /** `undefined` for a tombstone. */
  readonly valueBytes: number | undefined;
  readonly hasTtl: boolean;
}

/** Bytes are those of keys and values. A tombstone counts only in `tombstones`. */
export interface Usage {
  keys: number;
  bytes: number;
  keysWithoutTtl: number;
  bytesWithoutTtl: number;
  tombstones: number;
}

interface PrefixUsage extends Usage {
  readonly prefix: string;
}

interface KeyUsage {
  readonly key: string;
  readonly bytes: number;
  readonly hasTtl: boolean;
}

/** Lists are ordered by descending size. Keys and prefixes are in command-line syntax. */
export interface UsageReport {
  readonly total: Usage;
  readonly prefixes: readonly PrefixUsage[];
  /** Keys without a separator, and prefixes beyond the limit. */
  readonly other: Usage;
  readonly largestKeys: readonly KeyUsage[];
}

interface TallyOptions {
  /** Length of the prefix that all keys share. Separators within it are ignored. */
  readonly prefixBytes: number;
  /** Each character ends a prefix. */
  readonly separators: string;
  /** Maximum length of each list. */
  readonly limit: number;
}

export class UsageTally {
  readonly #options: TallyOptions;
  readonly #separators: readonly Buffer[];
  readonly #total = emptyUsage();
  readonly #prefixes: PrefixUsage[] = [];
  readonly #largestKeys: KeyUsage[] = [];
  #current: PrefixUsage | undefined;

  constructor(options: TallyOptions) {
    this.#options = options;
    this.#separators = [...options.separators].map((character) => Buffer.from(character));
  }

  /** Counts a record, whose key must follow all earlier keys. */
  add(record: SizedRecord): void {
    const { key, hasTtl } = record;
    const usage = usageOf(record);
    addUsage(this.#total, usage);
    if (usage.keys > 0)
      this.#rank(this.#largestKeys, { key: formatKey(key), bytes: usage.bytes, hasTtl });
    const prefix = this.#prefixOf(key);
    if (prefix === undefined) return;
    if (this.#current?.prefix !== prefix) {
      if (this.#current) this.#rank(this.#prefixes, this.#current);
      this.#current = { prefix, ...emptyUsage() };
    }
    addUsage(this.#current, usage);
  }

  report(): UsageReport {
    const prefixes = [...this.#prefixes];
    if (this.#current) this.#rank(prefixes, this.#current);
    const other = { ...this.#total };
    for (const usage of prefixes) addUsage(other, usage, -1);
    return { total: this.#total, prefixes, other, largestKeys: this.#largestKeys };
  }

  #prefixOf(key: Buffer): string | undefined {
    const ends = this.#separators.flatMap((separator) => {
      const index = key.indexOf(separator, this.#options.prefixBytes);
      return index === -1 ? [] : index + separator.length;
    });
    return ends.length === 0 ? undefined : formatKey(key.subarray(0, Math.min(...ends)));
  }

  /** Inserts an item by descending size, and drops the smallest if the list is full. */
  #rank<Item extends { readonly bytes: number }>(list: Item[], item: Item): void {
    list.splice(list.findLastIndex(({ bytes }) => bytes >= item.bytes) + 1, 0, item);
    if (list.length > this.#options.limit) list.pop();
  }
}

function emptyUsage(): Usage {
  return { keys: 0, bytes: 0, keysWithoutTtl: 0, bytesWithoutTtl: 0, tombstones: 0 };
}

function usageOf({ key, valueBytes, hasTtl }: SizedRecord): Usage {
  if (valueBytes === undefined) return { ...emptyUsage(), tombstones: 1 };
  const bytes = key.length + valueBytes;
  return {
    keys: 1,
    bytes,
    keysWithoutTtl: hasTtl ? 0 : 1,
    bytesWithoutTtl: hasTtl ? 0 : bytes,
    tombstones: 0,
  };
}

function addUsage(sum: Usage, usage: Usage, sign: 1 | -1 = 1): void {
  sum.keys += sign * usage.keys;
  sum.bytes += sign * usage.bytes;
  sum.keysWithoutTtl += sign * usage.keysWithoutTtl;
  sum.bytesWithoutTtl += sign * usage.bytesWithoutTtl;
  sum.tombstones += sign * usage.tombstones;
}
