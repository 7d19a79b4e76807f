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

/** The local state from which digests are computed. */
export interface RangeDigestsContext {
  readonly ring: RingView;
  readonly storage: Pick<RecordStore, 'isUnsettled' | 'skim'>;
  readonly gcThresholds: Pick<GcThresholdStore, 'gcThresholdOf'>;
}

/** Digests of the same range for several sets of tokens. */
export interface SharedDigest {
  /** Exclusive end of the digested range; `undefined` at the end of the key space. */
  readonly end: Uint8Array | undefined;
  /** One per set; `undefined` if the range has corrupt or unapplied records. */
  readonly sums: readonly (bigint | undefined)[];
}

interface DigestOptions {
  readonly round: bigint;
  readonly coversValues?: true | undefined;
  /** Keys per digest. */
  readonly partKeys: number;
  /** Maximum number of keys to scan. */
  readonly keysMax: number;
  /** Whether to stop at the first boundary key after {@link digestKeysMax} keys. */
  readonly isOpen?: boolean;
}

/** Keys scanned per call. The scan blocks the event loop for at least half a millisecond. */
export const digestKeysMax = 1_024;
/** Shared digests cover more keys, because each is computed once but costs several messages. */
const sharedKeysMax = 4 * digestKeysMax;
/**
 * Content-defined boundaries, one key in 1,024. Sessions that start at different keys soon converge
 * on the same ranges and can share digests.
 */
const isBoundary = (key: Uint8Array) => (murmur3(key) & 1_023) === 0;

/**
 * Computes range digests for anti-entropy. A digest is a sum of hashes of keys and versions (and of record
 * checksums, with `coversValues`), seeded with `round`. It covers exactly the records that a listing of the
 * range returns. It excludes tombstones and expired values below the GC threshold, because replicas purge
 * those at different times.
 *
 * A range is "unsettled" if it has a corrupt key, or a committed record that is not yet in the table. A raw
 * scan would misrepresent it, so its sum is `undefined`, which callers treat as a difference.
 *
 * Digests are computed from disk on demand, at about 0.5 µs per key. Unlike a maintained Merkle
 * tree, this costs writes nothing and cannot drift from the data.
 */
export class RangeDigests {
  readonly #context: RangeDigestsContext;

  constructor(context: RangeDigestsContext) {
    this.#context = context;
  }

  /**
   * Returns one digest for every `partKeys` keys of the range.
   *
   * @param keysMax limits the scan; the last digest then ends before the range does.
   */
  make(
    { key: start, end, tokens, partKeys, round, coversValues }: DigestRequest,
    keysMax: number = digestKeysMax,
  ): readonly RangeDigest[] {
    const options = { round, partKeys, keysMax, coversValues };
    const digests = this.#make({ start, end }, [TokenSet.fromBytes(tokens)], options);
    return digests.map(({ end: digestEnd, sums: [sum] }) => ({ end: digestEnd, sum, number: 0 }));
  }

  /** Digests the leading keys of a range for several token sets in one scan. */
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
    let scanned = 0;
    let isDone = false;
    let last: Uint8Array | undefined;
    const visitRow = (found: Uint8Array, record: Uint8Array) => {
      const token = partitioner.tokenOf(found);
      const to = sumsOf[token];
      if (to !== undefined && !this.#isPurgeable(token, found, record)) sums.add(found, record, to);
      scanned++;
      const isEnd =
        scanned === keysMax || (isOpen && scanned >= digestKeysMax && isBoundary(found));
      const isFull = scanned % partKeys === 0 || isEnd;
      isDone ||= isEnd;
      last = isFull ? keyAfter(found) : undefined;
      return !isFull;
    };
    const tokens = [...sumsOf.keys()].filter((token) => sumsOf[token] !== undefined);
    for (const part of partsOf(partitioner, tokens, range)) {
      for (let remaining = part; ; remaining = { ...part, start: last }) {
        last = undefined;
        storage.skim(remaining, visitRow);
        if (last === undefined) break;
        close(last);
        if (isDone) return digests;
      }
    }
    close(range.end);
    return digests;
  }

  /** Whether a record was deleted or expired before its token's GC threshold. */
  #isPurgeable(token: Token, key: Uint8Array, bytes: Uint8Array): boolean {
    const threshold = this.#context.gcThresholds.gcThresholdOf(token);
    if (threshold === 0n || isLasting(bytes)) return false;
    const record = decodeRecord(key, bytes);
    return record !== undefined && isAbsentBefore(record, threshold);
  }
}

/** For each token, the indexes of the sets that contain it; `undefined` if none does. */
function sumsByToken(sets: readonly TokenSet[]): readonly (readonly number[] | undefined)[] {
  const sumsOf = Array<number[] | undefined>(tokenCount).fill(undefined);
  for (const [number, set] of sets.entries()) {
    for (const token of set.tokens()) sumsOf[token] = [...(sumsOf[token] ?? []), number];
  }
  return sumsOf;
}
