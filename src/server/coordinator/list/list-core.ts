import { bytesToMapKey, compareBytes, mapKeyToBytes } from '../../../base/bytes.ts';
import { isEmptyRange, type KeyRange, rangeBehind, rangeUpTo } from '../../../model/key-range.ts';
import { compareKeys, type PackedRecord } from '../../../model/packed-records.ts';
import { compareVersions } from '../../../model/version.ts';
import type { SliceReply } from '../../protocol/slice-messages.ts';
import type { ListGroup, ListLane } from './list-plan.ts';

/**
 * Collects the slices for one page of a list, narrowing the page until all replies cover the same
 * key range. Pure: ListOperation sends the requests.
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

  /** The nodes to query now. One goes first, because its slice bounds the range for the others. */
  toAsk(): readonly ListGroup[] {
    if (this.#slices.size === 0) return this.#parts.slice(0, 1);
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
    } else if (range === this.#range) this.#slices.set(node, slice);
  }

  /** Whether the lane's replicas hold the same keys at the same versions. */
  isAgreed(lane: ListLane): boolean {
    const { source, witnesses } = lane;
    // Digests do not cover corrupt records.
    const isWhole = (node: string) => this.#slices.get(node)?.damaged.length === 0;
    if (![source, ...witnesses].every(isWhole)) return false;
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

/** A key, with its record only if all queried replicas hold that version. */
export interface ComparedKey {
  readonly key: Uint8Array;
  readonly record: PackedRecord | undefined;
}

/**
 * Compares mismatching slices key by key, up to the end of the shortest.
 *
 * @param witnesses slices that need not include values.
 */
export function compareSlices(
  source: SliceReply,
  witnesses: readonly SliceReply[],
  isReverse: boolean,
): { readonly keys: readonly ComparedKey[]; readonly last: Uint8Array | undefined } {
  const sign = isReverse ? -1 : 1;
  const slices = [source, ...witnesses];
  const last = slices
    .flatMap((slice) => slice.last ?? [])
    .reduce<Uint8Array | undefined>(
      (first, one) => (first && compareBytes(first, one) * sign <= 0 ? first : one),
      undefined,
    );
  const isCovered = (key: Uint8Array) => !(last && compareBytes(key, last) * sign > 0);
  const found = new Map<string, { readonly record: PackedRecord; holders: number }>();
  const doubtful = new Set<string>();
  for (const record of source.records.entries) {
    const { key } = record;
    if (isCovered(key)) found.set(bytesToMapKey(key), { record, holders: 1 });
  }
  for (const { key, version } of witnesses.flatMap(({ records }) => records.entries)) {
    const held = found.get(bytesToMapKey(key));
    if (held !== undefined && compareVersions(held.record.version, version) === 0) {
      held.holders++;
    } else if (isCovered(key)) doubtful.add(bytesToMapKey(key));
  }
  for (const key of slices.flatMap(({ damaged }) => damaged)) {
    if (isCovered(key)) doubtful.add(bytesToMapKey(key));
  }
  const names = [...new Set([...found.keys(), ...doubtful])].sort();
  const keys = names.map((name) => {
    const held = found.get(name);
    const isUnanimous = held?.holders === slices.length && !doubtful.has(name);
    return { key: mapKeyToBytes(name), record: isUnanimous ? held?.record : undefined };
  });
  return { keys: isReverse ? keys.reverse() : keys, last };
}
