import { bytesToMapKey } from '../../../base/bytes.ts';
import { isSameEnd, type KeyRange } from '../../../model/key-range.ts';
import { type Token, tokenCount } from '../../../model/partitioner.ts';
import type { Ring } from '../../../model/ring.ts';
import { TokenSet } from '../../../model/token-set.ts';
import type { DigestRequest } from '../../protocol/repair-messages.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import { RangeDigests, type RangeDigestsContext, type SharedDigest } from './range-digests.ts';
import { addSums } from './version-sums.ts';

/**
 * Digests that serve several comparisons. After an unclean stop every replica compares itself with every other
 * one, in the same ranges and at about the same time. So each digest is kept for a while, with a sum for each
 * group of tokens that have the same replicas. These add up to what any two replicas have in common.
 *
 * Digests are numbered in the order in which they were made. Whoever compares says which one is the first that
 * is new enough: one that was made before the comparison began may show less than that has to find.
 */
export interface NumberedDigest extends SharedDigest {
  readonly number: number;
}

/** For whoever needs a digest that is made now. */
export const madeNow = 0xffff_ffff;

type DigestReply = Extract<ReplicaReply, { readonly outcome: 'digested' }>;

interface KeptDigest extends NumberedDigest {
  readonly round: bigint;
}

/** The tokens of a ring, by their replicas. */
interface Groups {
  readonly ring: Ring;
  readonly sets: readonly TokenSet[];
  /** The group of each token. */
  readonly numbers: readonly number[];
}

/** Nodes that compare at the same time are hardly further apart. */
const keptMax = 1_024;

export class SharedDigests {
  readonly #context: RangeDigestsContext;
  readonly #digests: RangeDigests;
  /** By the key at which their ranges begin, the oldest first. */
  readonly #kept = new Map<string, KeptDigest>();
  #groups: Groups;
  #made = 0;

  constructor(context: RangeDigestsContext) {
    this.#context = context;
    this.#digests = new RangeDigests(context);
    this.#groups = groupsOf(context.ring.current);
  }

  /**
   * A digest of the next keys of a range, for each of several sets of tokens.
   *
   * @param firstNumber the number of the first digest that is new enough; see {@link madeNow}.
   */
  make(
    range: KeyRange,
    sets: readonly TokenSet[],
    round: bigint,
    firstNumber: number,
  ): NumberedDigest {
    const ring = this.#context.ring.current;
    if (ring !== this.#groups.ring) {
      this.#groups = groupsOf(ring);
      this.#kept.clear();
    }
    const groups = sets.map((set) => this.#groupsIn(set));
    if (!groups.every((some) => some !== undefined)) {
      return { ...this.#digests.makeShared(range, sets, round), number: ++this.#made };
    }
    const kept = this.#kept.get(bytesToMapKey(range.start));
    const isUsable =
      kept?.round === round &&
      kept.number >= firstNumber &&
      (range.end === undefined || isSameEnd(kept.end, range.end));
    const { end, sums, number } = isUsable ? kept : this.#keep(range, round);
    const sumOf = (group: number) => sums[group];
    return { end, number, sums: groups.map((some) => some.map(sumOf).reduce(add, 0n)) };
  }

  /** Answers another replica, which takes only one digest if others may have had it made. */
  answer(request: DigestRequest): DigestReply {
    const { key: start, end, round, firstNumber } = request;
    if (firstNumber === undefined) {
      return { outcome: 'digested', digests: this.#digests.make(request) };
    }
    const tokens = TokenSet.fromBytes(request.tokens);
    const digest = this.make({ start, end }, [tokens], round, firstNumber);
    const { end: behind, sums, number } = digest;
    return { outcome: 'digested', digests: [{ end: behind, sum: sums[0], number }] };
  }

  #keep(range: KeyRange, round: bigint): KeptDigest {
    const digest = this.#digests.makeShared(range, this.#groups.sets, round);
    // A small buffer of Node's can hold on to a larger one.
    const end = digest.end && Uint8Array.from(digest.end);
    const kept = { end, sums: digest.sums, round, number: ++this.#made };
    const key = bytesToMapKey(range.start);
    this.#kept.delete(key);
    this.#kept.set(key, kept);
    const [oldest] = this.#kept.keys();
    if (this.#kept.size > keptMax && oldest !== undefined) this.#kept.delete(oldest);
    return kept;
  }

  /** The groups that make up a set of tokens; `undefined` if it has a part of one. */
  #groupsIn(set: TokenSet): readonly number[] | undefined {
    const { numbers, sets } = this.#groups;
    const tokens = set.tokens();
    const groups = [...new Set(tokens.map((token) => numbers[token] ?? 0))];
    return groups.every((group) => sets[group]?.without(set).isEmpty) ? groups : undefined;
  }
}

function add(left: bigint | undefined, right: bigint | undefined): bigint | undefined {
  return left === undefined || right === undefined ? undefined : addSums(left, right);
}

function groupsOf(ring: Ring): Groups {
  const groups = new Map<string, Token[]>();
  for (let token = 0; token < tokenCount; token++) {
    const holders = ring.nodes.filter((node) => ring.holds(node, token)).join(' ');
    groups.set(holders, [...(groups.get(holders) ?? []), token]);
  }
  const numbers = Array<number>(tokenCount).fill(0);
  for (const [number, tokens] of [...groups.values()].entries()) {
    for (const token of tokens) numbers[token] = number;
  }
  return { ring, sets: [...groups.values()].map((tokens) => TokenSet.of(tokens)), numbers };
}
