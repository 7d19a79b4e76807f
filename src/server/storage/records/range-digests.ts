import { keyAfter } from '../../../base/bytes.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import { murmur3 } from '../../../model/murmur3.ts';
import { partsOf, type Token, tokenCount } from '../../../model/partitioner.ts';
import { isLasting } from '../../../model/record-layout.ts';
import type { RingView } from '../../../model/ring.ts';
import { TokenSet } from '../../../model/token-set.ts';
import { isAbsentBefore } from '../../../model/versioned-value.ts';
import type { DigestRequest, RangeDigest } from '../../protocol/repair-messages.ts';
import type { GcThresholdStore } from '../state/gc-threshold-store.ts';
import { decodeRecord } from './record-format.ts';
import type { RecordStore } from './storage.ts';
import { VersionSums } from './version-sums.ts';

/**
 * Digests of what this node holds, for comparisons with other replicas. They stand for exactly what a list
 * of the same range would show: not for what is gone below a floor, since replicas remove that at
 * different times.
 *
 * They are made anew from the disk each time. That takes half a microsecond for a key, costs no put
 * anything, and cannot drift away from what is there.
 */
export interface RangeDigestsContext {
  readonly ring: RingView;
  readonly storage: Pick<RecordStore, 'isUnsettled' | 'skim'>;
  readonly floors: Pick<GcThresholdStore, 'gcThresholdOf'>;
}

/** Digests of the same range for several sets of tokens. */
export interface SharedDigest {
  /** The key behind the range; `undefined` if no key is left. */
  readonly end: Uint8Array | undefined;
  /** One for each set; `undefined` where nobody can tell, see RangeDigest. */
  readonly sums: readonly (bigint | undefined)[];
}

interface DigestOptions {
  readonly round: bigint;
  readonly coversValues?: true | undefined;
  /** How many keys a digest stands for. */
  readonly partKeys: number;
  /** How many keys it passes at most. */
  readonly keysMax: number;
  /** Whether the first digest ends at the next cut after {@link digestedAtOnce} keys. */
  readonly isOpen?: boolean;
}

/** How many keys are looked through at once: half a millisecond or more in which nobody else is served. */
export const digestedAtOnce = 1_024;
/** Shared digests are made once for all, and each costs several messages, so they stand for more keys. */
const sharedKeysMax = 4 * digestedAtOnce;
/**
 * Where they end follows from the keys, one in 1,024: so nodes that began at different keys soon have the same
 * ranges, and can share them.
 */
const isCut = (key: Uint8Array) => (murmur3(key) & 1_023) === 0;

export class RangeDigests {
  readonly #context: RangeDigestsContext;

  constructor(context: RangeDigestsContext) {
    this.#context = context;
  }

  /**
   * Digests of the next keys, one for each `partKeys` that it passes.
   *
   * @param keysMax how many keys it passes at most; then the last digest ends before the range does.
   */
  make(
    { key: start, end, tokens, partKeys, round, coversValues }: DigestRequest,
    keysMax: number = digestedAtOnce,
  ): readonly RangeDigest[] {
    const options = { round, partKeys, keysMax, coversValues };
    const digests = this.#make({ start, end }, [TokenSet.fromBytes(tokens)], options);
    return digests.map(({ end: behind, sums: [sum] }) => ({ end: behind, sum, number: 0 }));
  }

  /** Digests of the next keys for each set of tokens, at the price of one. */
  makeShared(range: KeyRange, sets: readonly TokenSet[], round: bigint): SharedDigest {
    const options = { round, partKeys: sharedKeysMax, keysMax: sharedKeysMax };
    const isOpen = range.end === undefined;
    const [digest] = this.#make(range, sets, { ...options, isOpen });
    return digest ?? { end: range.end, sums: [] };
  }

  #make(
    range: KeyRange,
    sets: readonly TokenSet[],
    { round, partKeys, keysMax, coversValues, isOpen = false }: DigestOptions,
  ): readonly SharedDigest[] {
    const { ring, storage } = this.#context;
    const { partitioner } = ring.current;
    const sumsOf = sumsByToken(sets);
    const sums = new VersionSums(round, sets.length, coversValues);
    const digests: SharedDigest[] = [];
    let { start } = range;
    const close = (end: Uint8Array | undefined) => {
      const taken = sums.take();
      const isUnsettled = storage.isUnsettled({ start, end });
      digests.push({ end, sums: isUnsettled ? taken.map(() => undefined) : taken });
      start = end ?? start;
    };
    let passed = 0;
    let isOver = false;
    let last: Uint8Array | undefined;
    const look = (found: Uint8Array, record: Uint8Array) => {
      const token = partitioner.tokenOf(found);
      const to = sumsOf[token];
      if (to !== undefined && !this.#isGone(token, found, record)) sums.add(found, record, to);
      passed++;
      const isEnd = passed === keysMax || (isOpen && passed >= digestedAtOnce && isCut(found));
      const isFull = passed % partKeys === 0 || isEnd;
      isOver ||= isEnd;
      last = isFull ? keyAfter(found) : undefined;
      return !isFull;
    };
    const asked = [...sumsOf.keys()].filter((token) => sumsOf[token] !== undefined);
    for (const part of partsOf(partitioner, asked, range)) {
      for (let rest = part; ; rest = { ...part, start: last }) {
        last = undefined;
        storage.skim(rest, look);
        if (last === undefined) break;
        close(last);
        if (isOver) return digests;
      }
    }
    close(range.end);
    return digests;
  }

  /** Whether a record says "absent" since before the floor of its token, as if it were not there. */
  #isGone(token: Token, key: Uint8Array, bytes: Uint8Array): boolean {
    const floor = this.#context.floors.gcThresholdOf(token);
    if (floor === 0n || isLasting(bytes)) return false;
    const record = decodeRecord(key, bytes);
    return record !== undefined && isAbsentBefore(record, floor);
  }
}

/** By token, the numbers of the sets that have it; `undefined` where none has. */
function sumsByToken(sets: readonly TokenSet[]): readonly (readonly number[] | undefined)[] {
  const sumsOf = Array<number[] | undefined>(tokenCount).fill(undefined);
  for (const [number, set] of sets.entries()) {
    for (const token of set.tokens()) sumsOf[token] = [...(sumsOf[token] ?? []), number];
  }
  return sumsOf;
}
