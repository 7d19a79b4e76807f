import { isSameEnd, type KeyRange } from '../../model/key-range.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { RangeDigest } from '../protocol/repair-messages.ts';
import {
  digestedAtOnce,
  RangeDigests,
  type RangeDigestsContext,
} from '../storage/records/range-digests.ts';

/**
 * Finds the key ranges in which this node and another replica hold different versions of some tokens'
 * keys. It compares one digest for some thousand keys, and only where those differ digests of smaller
 * parts. So replicas that are nearly equal exchange next to nothing.
 *
 * Where nobody can tell, a range counts as different: whoever asks reads it key by key then.
 */
export interface RangeComparisonContext extends NodeContext, RangeDigestsContext {
  readonly replicas: ReplicaDirectory;
}

export interface RangeComparisonInit {
  /** The other replica. */
  readonly source: string;
  readonly tokens: TokenSet;
  /** See DigestRequest. */
  readonly coversValues?: true;
  /** See Planned. */
  readonly epoch?: number | undefined;
}

/** What was found out about the keys from one on. */
export interface ComparedSlice {
  /** The key at which the next slice begins; that behind the range after the last one. */
  readonly end: Uint8Array | undefined;
  /** The ranges that differ, in order. */
  readonly differing: readonly KeyRange[];
}

/** How many keys are compared one by one where the smallest range differs. */
const leafKeys = 128;
/** This node may hold more in a range than the source does, but then they differ for certain. */
const ownKeysMax = 4 * digestedAtOnce;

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

  /** Compares the next keys of a range; `undefined` if the source does not answer. */
  async next(range: KeyRange): Promise<ComparedSlice | undefined> {
    const [digest] = await this.#ask(range, digestedAtOnce);
    if (digest === undefined) return undefined;
    const part = { start: range.start, end: digest.end };
    const differing = this.#isSame(part, digest) ? [] : await this.#partsThatDiffer(part);
    return { end: digest.end, differing };
  }

  /** Whether the source holds exactly what this node does in a range. */
  async holdsSame(range: KeyRange): Promise<boolean> {
    const [digest] = await this.#ask(range, digestedAtOnce);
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
    for (const digest of await this.#ask(range, leafKeys)) {
      const part: KeyRange = { start: start ?? range.start, end: digest.end };
      if (!this.#isSame(part, digest)) add(part);
      start = digest.end;
    }
    // The source may have got more keys meanwhile than it looks through at once, or not have answered.
    if (start !== undefined && !isSameEnd(start, range.end)) add({ start, end: range.end });
    return differing;
  }

  #isSame(range: KeyRange, { end, sum }: RangeDigest): boolean {
    const [own] = this.#digests.make(this.#question(range, ownKeysMax), ownKeysMax);
    const isWhole = isSameEnd(own?.end, range.end) && isSameEnd(end, range.end);
    return isWhole && sum !== undefined && sum === own?.sum;
  }

  /** The digests of the source; none if it does not answer. */
  async #ask(range: KeyRange, partKeys: number): Promise<readonly RangeDigest[]> {
    const question = this.#question(range, partKeys);
    const reply = await askReplica(this.#context, this.#init.source, question);
    return reply.outcome === 'digested' ? reply.digests : [];
  }

  #question({ start: key, end }: KeyRange, partKeys: number) {
    const { epoch, coversValues } = this.#init;
    const tokens = this.#init.tokens.toBytes();
    const round = this.#round;
    return { operation: 'digest', epoch, key, end, tokens, partKeys, round, coversValues } as const;
  }
}

/** Whether all parts of what was compared from a key on differ. */
export function isAllOf({ end, differing: [first] }: ComparedSlice, key: Uint8Array): boolean {
  return first !== undefined && isSameEnd(first.start, key) && isSameEnd(first.end, end);
}
