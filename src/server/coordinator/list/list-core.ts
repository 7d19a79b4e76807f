import { bytesToMapKey, compareBytes, mapKeyToBytes } from '../../../base/bytes.ts';
import { isEmptyRange, type KeyRange, rangeBehind, rangeUpTo } from '../../../model/key-range.ts';
import { compareKeys, type PackedRecord } from '../../../model/packed-records.ts';
import { compareVersions } from '../../../model/version.ts';
import type { SliceReply } from '../../protocol/slice-messages.ts';
import type { ListGroup, ListLane } from './list-plan.ts';

/**
 * Decides what to ask for one stretch of a list, until all nodes have told of the same keys. Pure: the
 * shell asks.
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

  /** What to ask for: everything in it has been told of once there is nothing {@link toAsk}. */
  get range(): KeyRange {
    return this.#range;
  }

  /** The key with which the stretch ends; `undefined` if it is the end of the list. */
  get last(): Uint8Array | undefined {
    return this.#last;
  }

  /** Whom to ask now. How far the first node gets decides how far the others have to. */
  toAsk(): readonly ListGroup[] {
    if (this.#slices.size === 0) return this.#parts.slice(0, 1);
    return this.#parts.filter(({ node }) => !this.#slices.has(node));
  }

  /** @param range what the node was asked for. */
  add(node: string, range: KeyRange, slice: SliceReply): void {
    const { last } = slice;
    if (last !== undefined && !isEmptyRange(rangeBehind(this.#range, last, this.#isReverse))) {
      // Those that were asked before have told of more keys than this one.
      this.#slices.clear();
      this.#range = rangeUpTo(this.#range, last, this.#isReverse);
      this.#last = last;
      this.#slices.set(node, slice);
    } else if (range === this.#range) this.#slices.set(node, slice);
  }

  /** Whether all replicas of a lane that were asked hold the same keys in the same versions. */
  isAgreed(lane: ListLane): boolean {
    const { source, witnesses } = lane;
    // No digest tells of a damaged record.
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

/** Merges records that are in order, no key of which is in two of the lists. */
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

/** A key in a slice, with its record if all replicas that were asked hold that version. */
export interface JudgedKey {
  readonly key: Uint8Array;
  readonly record: PackedRecord | undefined;
}

/**
 * Compares slices of replicas that do not agree, key by key, as far as all of them go.
 *
 * @param witnesses have sent at least outlines.
 */
export function judgeSlices(
  source: SliceReply,
  witnesses: readonly SliceReply[],
  isReverse: boolean,
): { readonly keys: readonly JudgedKey[]; readonly last: Uint8Array | undefined } {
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
    const isSure = held?.holders === slices.length && !doubtful.has(name);
    return { key: mapKeyToBytes(name), record: isSure ? held?.record : undefined };
  });
  return { keys: isReverse ? keys.reverse() : keys, last };
}
