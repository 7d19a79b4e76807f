import { isSameEnd, type KeyRange } from '../../model/key-range.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { RangeDigest } from '../protocol/repair-messages.ts';
import {
  digestKeysMax,
  RangeDigests,
  type RangeDigestsContext,
} from '../storage/records/range-digests.ts';

/** Dependencies of {@link RangeComparison}. */
export interface RangeComparisonContext extends NodeContext, RangeDigestsContext {
  readonly replicas: ReplicaDirectory;
}

export interface RangeComparisonInit {
  /** The other replica. */
  readonly source: string;
  readonly tokens: TokenSet;
  /** Whether digests cover values as well as versions. */
  readonly coversValues?: true;
  /** The ring epoch in which the requests are planned. */
  readonly epoch?: number | undefined;
  /** Whether requests are sent at once instead of lingering for a batch. */
  readonly isUrgent?: boolean;
}

/** The result of comparing one slice of a range. */
export interface ComparedSlice {
  /** The start of the next slice, or the end of the range after the last slice. */
  readonly end: Uint8Array | undefined;
  /** The ranges that differ, in order. */
  readonly differing: readonly KeyRange[];
}

/** The number of keys per second-level digest. */
const leafKeys = 128;
/** Bounds the local scan. A range with more local keys than this certainly differs. */
const ownKeysMax = 4 * digestKeysMax;

/**
 * Finds the key ranges in which this node and a peer hold different versions, like a two-level
 * Merkle tree. It compares one digest per few thousand keys, and finer digests only on a mismatch,
 * so nearly identical replicas exchange very little.
 *
 * An inconclusive range counts as different, and the caller compares it key by key.
 */
export class RangeComparison {
  readonly #context: RangeComparisonContext;
  readonly #init: RangeComparisonInit;
  readonly #digests: RangeDigests;
  readonly #round: bigint;

  constructor(context: RangeComparisonContext, init: RangeComparisonInit) {
    this.#context = context;
    this.#init = init;
    this.#digests = new RangeDigests(context);
    this.#round = context.random.uint64();
  }

  /** Compares the first slice of a range; `undefined` if the source does not respond. */
  async next(range: KeyRange): Promise<ComparedSlice | undefined> {
    const [digest] = await this.#requestDigests(range, digestKeysMax);
    if (digest === undefined) return undefined;
    const part = { start: range.start, end: digest.end };
    const differing = this.#isSame(part, digest) ? [] : await this.#partsThatDiffer(part);
    return { end: digest.end, differing };
  }

  /** Whether the source and this node hold identical versions in a range. */
  async holdsSame(range: KeyRange): Promise<boolean> {
    const [digest] = await this.#requestDigests(range, digestKeysMax);
    return digest !== undefined && this.#isSame(range, digest);
  }

  async #partsThatDiffer(range: KeyRange): Promise<readonly KeyRange[]> {
    const differing: KeyRange[] = [];
    const add = (part: KeyRange) => {
      const last = differing.at(-1);
      if (last === undefined || !isSameEnd(last.end, part.start)) differing.push(part);
      else differing[differing.length - 1] = { start: last.start, end: part.end };
    };
    let start: Uint8Array | undefined = range.start;
    for (const digest of await this.#requestDigests(range, leafKeys)) {
      const part: KeyRange = { start: start ?? range.start, end: digest.end };
      if (!this.#isSame(part, digest)) add(part);
      start = digest.end;
    }
    // The digests may stop short if the source gained keys in the meantime or did not respond.
    if (start !== undefined && !isSameEnd(start, range.end)) add({ start, end: range.end });
    return differing;
  }

  #isSame(range: KeyRange, { end, sum }: RangeDigest): boolean {
    const [own] = this.#digests.make(this.#digestRequest(range, ownKeysMax), ownKeysMax);
    const coversRange = isSameEnd(own?.end, range.end) && isSameEnd(end, range.end);
    return coversRange && sum !== undefined && sum === own?.sum;
  }

  /** The source's digests; empty if it does not respond. */
  async #requestDigests(range: KeyRange, partKeys: number): Promise<readonly RangeDigest[]> {
    const request = this.#digestRequest(range, partKeys);
    const { source, isUrgent } = this.#init;
    const reply = await askReplica(this.#context, source, request, isUrgent ? 'urgent' : 'linger');
    return reply.outcome === 'digested' ? reply.digests : [];
  }

  #digestRequest({ start: key, end }: KeyRange, partKeys: number) {
    const { epoch, coversValues } = this.#init;
    const tokens = this.#init.tokens.toBytes();
    const round = this.#round;
    return { operation: 'digest', epoch, key, end, tokens, partKeys, round, coversValues } as const;
  }
}

/** Whether the entire slice that starts at `key` differs. */
export function differsEntirely(
  { end, differing: [first] }: ComparedSlice,
  key: Uint8Array,
): boolean {
  return first !== undefined && isSameEnd(first.start, key) && isSameEnd(first.end, end);
}
