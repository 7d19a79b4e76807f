import { earlierEnd, isSameEnd, type KeyRange } from '../../model/key-range.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { RangeDigest } from '../protocol/repair-messages.ts';
import { digestedAtOnce } from '../storage/records/range-digests.ts';
import {
  madeNow,
  type NumberedDigest,
  type SharedDigests,
} from '../storage/records/shared-digests.ts';
import type { RangeComparisonContext } from './range-comparison.ts';

/**
 * Compares this node with several other replicas at once, so that it looks through its own keys once for all of
 * them. Where replicas differ, RangeComparison finds out in which keys.
 *
 * All nodes that compare themselves at about the same time get by with the same digests, see SharedDigests. So
 * the first node of a group, by name, says where each range ends.
 */
export interface GroupComparisonContext extends RangeComparisonContext {
  readonly sharedDigests: SharedDigests;
}

/** What was found out about the keys from one on. */
export interface GroupSlice {
  /** The key at which the next slice begins; `undefined` after the last. */
  readonly end: Uint8Array | undefined;
  /** The replicas that hold something else than this node does, as far as anybody can tell. */
  readonly differing: readonly string[];
}

type Source = readonly [node: string, shared: TokenSet];

/** Nodes whose clocks show different hours share nothing, and are right all the same. */
const roundMs = 60 * 60 * 1_000;
const roundFactor = 0x9e37_79b9_7f4a_7c15n;

export class GroupComparison {
  readonly #context: GroupComparisonContext;
  readonly #sources: readonly Source[];
  /** The one that says where ranges end; `undefined` if this node does. */
  readonly #leading: Source | undefined;
  readonly #round: bigint;
  /** By node, the first digest that was made since this comparison began. */
  readonly #firstNumbers = new Map<string, number>();

  /** @param sources the other replicas, each with the tokens that it shares with this node. */
  constructor(context: GroupComparisonContext, sources: ReadonlyMap<string, TokenSet>) {
    this.#context = context;
    this.#sources = [...sources];
    const [first] = [context.node, ...sources.keys()].sort();
    this.#leading = this.#sources.find(([source]) => source === first);
    const hour = Math.floor(context.clock.realtimeMs() / roundMs);
    this.#round = BigInt.asUintN(64, BigInt(hour) * roundFactor);
  }

  /** Compares the next keys; `undefined` if a replica does not answer. */
  async next(start: Uint8Array): Promise<GroupSlice | undefined> {
    const leading = this.#leading;
    const open: KeyRange = { start, end: undefined };
    const led = leading && (await this.#ask(leading, open));
    if (leading !== undefined && led === undefined) return undefined;
    for (let range: KeyRange = led === undefined ? open : { start, end: led.end }; ; ) {
      const own = this.#own(range);
      const { end } = own;
      const digests = await Promise.all(
        this.#sources.map((source) => {
          return source === leading && isSameEnd(led?.end, end)
            ? led
            : this.#ask(source, { start, end });
        }),
      );
      const theirs = digests.filter((digest) => digest !== undefined);
      if (theirs.length < digests.length) return undefined;
      const firstEnd = theirs.map((digest) => digest.end).reduce(earlierEnd, end);
      if (isSameEnd(firstEnd, end)) return { end, differing: this.#differing(own, theirs) };
      // One of them holds far more keys there, and has looked at some of them only.
      range = { start, end: firstEnd };
    }
  }

  #differing({ sums }: NumberedDigest, theirs: readonly RangeDigest[]): readonly string[] {
    const isSame = (index: number) =>
      sums[index] !== undefined && sums[index] === theirs[index]?.sum;
    return this.#sources.flatMap(([source], index) => (isSame(index) ? [] : [source]));
  }

  #own(range: KeyRange): NumberedDigest {
    const { node, sharedDigests } = this.#context;
    const sets = this.#sources.map(([, shared]) => shared);
    const digest = sharedDigests.make(range, sets, this.#round, this.#firstNumberOf(node));
    this.#note(node, digest);
    return digest;
  }

  async #ask(
    [source, shared]: Source,
    { start: key, end }: KeyRange,
  ): Promise<RangeDigest | undefined> {
    const request = {
      operation: 'digest',
      key,
      end,
      tokens: shared.toBytes(),
      partKeys: digestedAtOnce,
      round: this.#round,
      firstNumber: this.#firstNumberOf(source),
    } as const;
    // There are thousands of ranges, and each waits for the one before.
    const reply = await askReplica(this.#context, source, request, 'urgent');
    const [digest] = reply.outcome === 'digested' ? reply.digests : [];
    if (digest !== undefined) this.#note(source, digest);
    return digest;
  }

  #firstNumberOf(node: string): number {
    return this.#firstNumbers.get(node) ?? madeNow;
  }

  #note(node: string, { number }: { readonly number: number }): void {
    if (!this.#firstNumbers.has(node)) this.#firstNumbers.set(node, number);
  }
}
