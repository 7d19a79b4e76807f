import { compareBytes } from '../../base/bytes.ts';
import type { Ring } from '../../model/ring.ts';
import { allTokens, noTokens, type TokenSet } from '../../model/token-set.ts';
import { restAfter } from '../process/pause.ts';
import type { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import {
  GroupComparison,
  type GroupComparisonContext,
  type GroupSlice,
} from './group-comparison.ts';

/**
 * Copies tokens from all their other replicas for whoever asks: those that know of an unclean stop, and those
 * that lead a round which raises floors.
 *
 * All share one walk through the keys, which begins again at the first key as long as somebody needs that.
 * Whoever asks while it is under way joins it at the next slice, and has everything when it gets there again.
 * So when all nodes have stopped uncleanly, and each asks all of them for a copy within a second or two, that
 * costs little more than one copy.
 */
export interface CopyRoundsContext extends GroupComparisonContext {
  /** See AntiEntropy. */
  readonly comparedAt: Pick<StoredTimestamps, 'set'>;
}

interface Copier {
  copyFrom(
    source: string,
    tokens: TokenSet,
    range: { readonly start: Uint8Array; readonly end: Uint8Array | undefined },
  ): Promise<boolean>;
  sourcesOf(tokens: TokenSet): ReadonlyMap<string, TokenSet>;
}

interface Round {
  readonly tokens: TokenSet;
  readonly beganMs: number;
  /** The last change of replicas before it began. */
  readonly lastMove: number;
  /** Where it joined the walk; `undefined` before that. */
  start: Uint8Array | undefined;
  /** Whether the walk has passed the last key since. */
  isBehindLast: boolean;
}

/** What the present slices are compared with. */
interface Compared {
  readonly ring: Ring;
  readonly sources: ReadonlyMap<string, TokenSet>;
  readonly comparison: GroupComparison;
}

const roundsKept = 256;

export class CopyRounds {
  readonly #context: CopyRoundsContext;
  readonly #copier: Copier;
  readonly #rounds = new Map<bigint, Round>();
  readonly #done = new Set<bigint>();
  #compared: Compared | undefined;
  #walk: Promise<void> | undefined;
  #isStopped = false;

  constructor(context: CopyRoundsContext, copier: Copier) {
    this.#context = context;
    this.#copier = copier;
  }

  /** Settles when nothing is under way. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#walk;
  }

  /**
   * Asks for a copy that begins after the first such call with this round.
   *
   * @returns whether it is done. If it fails, it starts over when it is asked for again.
   */
  want(round: bigint, tokens: TokenSet): boolean {
    if (this.#done.has(round)) return true;
    if (!this.#rounds.has(round) && this.#rounds.size < roundsKept) {
      const { clock, ring } = this.#context;
      const began = { beganMs: clock.realtimeMs(), lastMove: ring.current.lastMove };
      this.#rounds.set(round, { tokens, ...began, start: undefined, isBehindLast: false });
    }
    this.#walk ??= this.#walkAround();
    return false;
  }

  async #walkAround(): Promise<void> {
    let start: Uint8Array = new Uint8Array();
    while (this.#rounds.size > 0 && !this.#isStopped) {
      const beganMs = this.#context.clock.monotonicMs();
      const rounds = [...this.#rounds];
      const slice = await this.#copySlice(this.#comparisonFor(rounds, start), start);
      for (const [id, round] of rounds) {
        if (slice === undefined) this.#rounds.delete(id);
        else if (isRoundOver(round, slice)) this.#end(id, round);
      }
      start = slice?.end ?? new Uint8Array();
      await restAfter(this.#context.clock, beganMs);
    }
    this.#walk = undefined;
  }

  /** Begins another comparison if rounds join the walk here, or if the ring has changed. */
  #comparisonFor(rounds: readonly (readonly [bigint, Round])[], start: Uint8Array): Compared {
    const ring = this.#context.ring.current;
    const joining = rounds.filter(([, round]) => round.start === undefined);
    for (const [, round] of joining) round.start = start;
    if (this.#compared?.ring === ring && joining.length === 0) return this.#compared;
    const tokens = rounds.reduce((all, [, round]) => all.union(round.tokens), noTokens);
    const sources = this.#sourcesOf(tokens, ring);
    this.#compared = { ring, sources, comparison: new GroupComparison(this.#context, sources) };
    return this.#compared;
  }

  /** The replicas to compare with, each with what it shares with this node. */
  #sourcesOf(tokens: TokenSet, { partitioner }: Ring): ReadonlyMap<string, TokenSet> {
    const sources = this.#copier.sourcesOf(tokens);
    if (partitioner.name !== 'hash') return sources;
    // Keys of all tokens are mixed, so the others cost nothing, and the digests serve more nodes.
    const all = this.#copier.sourcesOf(allTokens);
    return new Map([...all].filter(([source]) => sources.has(source)));
  }

  /** @returns `undefined` if not everything could be copied. */
  async #copySlice(
    { comparison, sources }: Compared,
    start: Uint8Array,
  ): Promise<GroupSlice | undefined> {
    const slice = await comparison.next(start);
    for (const source of slice?.differing ?? []) {
      const shared = sources.get(source) ?? noTokens;
      const range = { start, end: slice?.end };
      if (!(await this.#copier.copyFrom(source, shared, range))) return undefined;
    }
    return slice;
  }

  #end(id: bigint, { tokens, beganMs, lastMove }: Round): void {
    const { comparedAt, logger, node, ring } = this.#context;
    this.#rounds.delete(id);
    this.#done.add(id);
    for (const round of [...this.#done].slice(0, -roundsKept)) this.#done.delete(round);
    logger.info('tokens copied from all their other replicas', { tokens: tokens.tokens().length });
    // Whoever became a replica meanwhile has not been compared.
    if (ring.current.lastMove !== lastMove) return;
    const all = this.#copier.sourcesOf(ring.current.tokensHeld(node));
    for (const [source, shared] of this.#copier.sourcesOf(tokens)) {
      // That was all of today's work for the daily comparison.
      if (all.get(source)?.without(shared).isEmpty) comparedAt.set(source, beganMs);
    }
  }
}

/** Whether the walk has been everywhere since a round joined it. */
function isRoundOver(round: Round, { end }: GroupSlice): boolean {
  const { start = new Uint8Array(), isBehindLast } = round;
  if (end !== undefined) return isBehindLast && compareBytes(end, start) >= 0;
  round.isBehindLast = true;
  return isBehindLast || start.length === 0;
}
