import { bytesToMapKey, compareBytes, mapKeyToBytes } from '../../../base/bytes.ts';
import {
  isEmptyRange,
  isSameEnd,
  type KeyRange,
  rangeBehind,
  rangeUpTo,
} from '../../../model/key-range.ts';
import { compareKeys, type PackedRecord } from '../../../model/packed-records.ts';
import { compareVersions, type Version } from '../../../model/version.ts';
import type { SliceReply } from '../../protocol/slice-messages.ts';
import type { ListGroup, ListLane } from './list-plan.ts';

/**
 * Collects the slices for one page of a list, narrowing the page until all replies cover the same
 * key range. Pure: PageReader sends the requests of `toAsk` and passes the replies to `add`, until
 * `toAsk` is empty.
 *
 * A slice is one node's reply: records and digests from the start of the range, cut off by a size limit.
 * Digests are comparable only if they end at the same key. A lane is a set of tokens that are read from
 * the same replicas: its source sends the records, and its witnesses send only digests.
 */
export class ListCore {
  readonly #isReverse: boolean;
  readonly #parts: readonly ListGroup[];
  readonly #slices = new Map<string, SliceReply>();
  #range: KeyRange;
  #last: Uint8Array | undefined;

  constructor(range: KeyRange, parts: readonly ListGroup[], isReverse: boolean) {
    this.#range = range;
    this.#parts = parts;
    this.#isReverse = isReverse;
  }

  /** The range to request. Every node has covered it once {@link toAsk} is empty. */
  get range(): KeyRange {
    return this.#range;
  }

  /** The last key of the page; `undefined` for the final page. */
  get last(): Uint8Array | undefined {
    return this.#last;
  }

  /**
   * The nodes to query now. Nodes with the same tokens normally end their slices at the same key.
   * Otherwise one goes first, and its slice bounds the range for the others.
   */
  toAsk(): readonly ListGroup[] {
    const isUniform = this.#parts.every(({ share }) => share === 1);
    if (this.#slices.size === 0 && !isUniform) return this.#parts.slice(0, 1);
    return this.#parts.filter(({ node }) => !this.#slices.has(node));
  }

  /** @param range the range that was requested from the node. */
  add(node: string, range: KeyRange, slice: SliceReply): void {
    const { last } = slice;
    if (last !== undefined && !isEmptyRange(rangeBehind(this.#range, last, this.#isReverse))) {
      // Earlier slices cover a wider range, so their digests are not comparable.
      this.#slices.clear();
      this.#range = rangeUpTo(this.#range, last, this.#isReverse);
      this.#last = last;
      this.#slices.set(node, slice);
    } else if (range === this.#range || isSameEnd(last ?? noKey, this.#last)) {
      this.#slices.set(node, slice);
    }
  }

  /** Whether the lane's replicas hold the same keys at the same versions. */
  isAgreed(lane: ListLane): boolean {
    const { source, witnesses } = lane;
    // Digests do not cover corrupt records.
    const isIntact = (node: string) => this.#slices.get(node)?.corrupt.length === 0;
    if (![source, ...witnesses].every(isIntact)) return false;
    const digest = this.#digestOf(source, lane);
    return witnesses.every((node) => compareBytes(this.#digestOf(node, lane), digest) === 0);
  }

  #digestOf(node: string, lane: ListLane): Uint8Array {
    const index = this.#parts.find((part) => part.node === node)?.compared.indexOf(lane) ?? -1;
    return this.#slices.get(node)?.digests[index] ?? new Uint8Array();
  }

  /** The records that each node has sent. */
  sent(): readonly (readonly PackedRecord[])[] {
    return [...this.#slices.values()].map(({ records }) => records.entries);
  }
}

const noKey = new Uint8Array();

/** Merges sorted lists with disjoint keys. */
export function mergeRecords(
  lists: readonly (readonly PackedRecord[])[],
  isReverse: boolean,
): readonly PackedRecord[] {
  const sign = isReverse ? -1 : 1;
  const [first = [], ...others] = lists.filter(({ length }) => length > 0);
  return others.reduce((merged, list) => mergeTwo(merged, list, sign), first);
}

function mergeTwo(
  left: readonly PackedRecord[],
  right: readonly PackedRecord[],
  sign: number,
): readonly PackedRecord[] {
  const merged: PackedRecord[] = [];
  let at = 0;
  for (const record of right) {
    for (let next = left[at]; next !== undefined; next = left[++at]) {
      if (compareKeys(next, record) * sign > 0) break;
      merged.push(next);
    }
    merged.push(record);
  }
  return merged.concat(left.slice(at));
}

/** A key and what each compared replica holds. */
export interface ComparedKey {
  readonly key: Uint8Array;
  /** Set only if all of them hold this version. */
  readonly record: PackedRecord | undefined;
  /** The record with the highest version. It lacks its value if it came from an outline. */
  readonly newest: PackedRecord | undefined;
  /** By node. Omits replicas whose record is missing or corrupt. */
  readonly versions: ReadonlyMap<string, Version>;
  /** The replicas whose record is corrupt. */
  readonly corrupt: readonly string[];
}

/**
 * Compares mismatching slices key by key, up to the end of the shortest.
 *
 * @param slices by node. Only the first must include values.
 */
export function compareSlices(
  slices: ReadonlyMap<string, SliceReply>,
  isReverse: boolean,
): { readonly keys: readonly ComparedKey[]; readonly last: Uint8Array | undefined } {
  const sign = isReverse ? -1 : 1;
  const [last] = [...slices.values()]
    .flatMap((slice) => slice.last ?? [])
    .sort((left, right) => compareBytes(left, right) * sign);
  const found = new Map<string, Map<string, PackedRecord>>();
  const holdersOf = (key: Uint8Array) => {
    if (last !== undefined && compareBytes(key, last) * sign > 0) return undefined;
    const mapKey = bytesToMapKey(key);
    return found.get(mapKey) ?? found.set(mapKey, new Map()).get(mapKey);
  };
  const corrupt = new Map<string, readonly string[]>();
  for (const [node, slice] of slices) {
    for (const record of slice.records.entries) holdersOf(record.key)?.set(node, record);
    for (const key of slice.corrupt) {
      holdersOf(key);
      corrupt.set(bytesToMapKey(key), [...(corrupt.get(bytesToMapKey(key)) ?? []), node]);
    }
  }
  const keys = [...found]
    .sort(([left], [right]) => (left < right ? -sign : sign))
    .map(([mapKey, holders]) => {
      const versions = new Map([...holders].map(([node, { version }]) => [node, version]));
      const [record] = holders.values();
      const [newest] = [...holders.values()].sort((a, b) => compareVersions(b.version, a.version));
      const [first, ...others] = versions.values();
      const isUnanimous =
        holders.size === slices.size && others.every((one) => compareVersions(one, first) === 0);
      const key = mapKeyToBytes(mapKey);
      return {
        key,
        record: isUnanimous ? record : undefined,
        newest,
        versions,
        corrupt: corrupt.get(mapKey) ?? [],
      };
    });
  return { keys, last };
}
