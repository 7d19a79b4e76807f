import { earlierEnd, isSameEnd, type KeyRange } from '../../model/key-range.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { RangeDigest } from '../protocol/repair-messages.ts';
import { digestKeysMax } from '../storage/records/range-digests.ts';
import {
  freshDigestOnly,
  type NumberedDigest,
  type SharedDigests,
} from '../storage/records/shared-digests.ts';
import type { RangeComparisonContext } from './range-comparison.ts';

/** Dependencies of {@link GroupComparison}. */
export interface GroupComparisonContext extends RangeComparisonContext {
  readonly sharedDigests: SharedDigests;
}

/** The result of comparing one slice of the key space. */
export interface GroupSlice {
  /** The key at which the next slice begins; `undefined` after the last. */
  readonly end: Uint8Array | undefined;
  /** The peers whose digests differ from the local one or are inconclusive. */
  readonly differing: readonly string[];
}

type Source = readonly [node: string, shared: TokenSet];

/** The digest seed changes hourly. Nodes that disagree on the hour only lose digest reuse. */
const roundMs = 60 * 60 * 1_000;
const roundFactor = 0x9e37_79b9_7f4a_7c15n;

/**
 * Compares this node with several peers in a single scan of its own keys. RangeComparison then
 * narrows down any difference.
 *
 * Nodes that compare at about the same time reuse digests (see SharedDigests). That requires
 * identical slice boundaries, so the node whose name sorts first chooses them.
 */
export class GroupComparison {
  readonly #context: GroupComparisonContext;
  readonly #sources: readonly Source[];
  /** The peer that chooses slice boundaries; `undefined` if this node does. */
  readonly #leader: Source | undefined;
  readonly #round: bigint;
  /**
   * The sequence number of each node's first digest in this comparison, which bypasses its cache. Later
   * requests accept no cached digest with a lower number, because it could hide a write made before the
   * comparison began.
   */
  readonly #firstNumbers = new Map<string, number>();

  /** @param sources the other replicas, each with the tokens that it shares with this node. */
  constructor(context: GroupComparisonContext, sources: ReadonlyMap<string, TokenSet>) {
    this.#context = context;
    this.#sources = [...sources];
    const [first] = [context.node, ...sources.keys()].sort();
    this.#leader = this.#sources.find(([source]) => source === first);
    const hour = Math.floor(context.clock.realtimeMs() / roundMs);
    this.#round = BigInt.asUintN(64, BigInt(hour) * roundFactor);
  }

  /** Compares the slice that begins at `start`; `undefined` if a peer does not respond. */
  async next(start: Uint8Array): Promise<GroupSlice | undefined> {
    const leader = this.#leader;
    const open: KeyRange = { start, end: undefined };
    const leaderDigest = leader && (await this.#requestDigest(leader, open));
    if (leader !== undefined && leaderDigest === undefined) return undefined;
    for (
      let range: KeyRange = leaderDigest === undefined ? open : { start, end: leaderDigest.end };
      ;
    ) {
      const own = this.#localDigest(range);
      const { end } = own;
      const digests = await Promise.all(
        this.#sources.map((source) => {
          return source === leader && isSameEnd(leaderDigest?.end, end)
            ? leaderDigest
            : this.#requestDigest(source, { start, end });
        }),
      );
      const theirs = digests.filter((digest) => digest !== undefined);
      if (theirs.length < digests.length) return undefined;
      const firstEnd = theirs.map((digest) => digest.end).reduce(earlierEnd, end);
      if (isSameEnd(firstEnd, end)) return { end, differing: this.#differing(own, theirs) };
      // A peer has far more keys in the range and digested only a prefix. Retry with that prefix.
      range = { start, end: firstEnd };
    }
  }

  #differing({ sums }: NumberedDigest, theirs: readonly RangeDigest[]): readonly string[] {
    const isSame = (index: number) =>
      sums[index] !== undefined && sums[index] === theirs[index]?.sum;
    return this.#sources.flatMap(([source], index) => (isSame(index) ? [] : [source]));
  }

  #localDigest(range: KeyRange): NumberedDigest {
    const { node, sharedDigests } = this.#context;
    const sets = this.#sources.map(([, shared]) => shared);
    const digest = sharedDigests.make(range, sets, this.#round, this.#firstNumberOf(node));
    this.#recordFirstNumber(node, digest);
    return digest;
  }

  async #requestDigest(
    [source, shared]: Source,
    { start: key, end }: KeyRange,
  ): Promise<RangeDigest | undefined> {
    const request = {
      operation: 'digest',
      key,
      end,
      tokens: shared.toBytes(),
      partKeys: digestKeysMax,
      round: this.#round,
      firstNumber: this.#firstNumberOf(source),
    } as const;
    // Sent without batching delay, because thousands of slices are compared sequentially.
    const reply = await askReplica(this.#context, source, request, 'urgent');
    const [digest] = reply.outcome === 'digested' ? reply.digests : [];
    if (digest !== undefined) this.#recordFirstNumber(source, digest);
    return digest;
  }

  #firstNumberOf(node: string): number {
    return this.#firstNumbers.get(node) ?? freshDigestOnly;
  }

  #recordFirstNumber(node: string, { number }: { readonly number: number }): void {
    if (!this.#firstNumbers.has(node)) this.#firstNumbers.set(node, number);
  }
}
