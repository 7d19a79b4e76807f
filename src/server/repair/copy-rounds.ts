import { assert } from '../../base/assert.ts';
import { compareBytes } from '../../base/bytes.ts';
import type { Ring } from '../../model/ring.ts';
import { allTokens, noTokens, type TokenSet } from '../../model/token-set.ts';
import { throttleAfter } from '../process/throttle.ts';
import type { StoredTimestamps } from '../storage/state/stored-timestamps.ts';
import {
  GroupComparison,
  type GroupComparisonContext,
  type GroupSlice,
} from './group-comparison.ts';

/** Dependencies of {@link CopyRounds}. */
export interface CopyRoundsContext extends GroupComparisonContext {
  /** Shared with anti-entropy: the start time of the last full comparison with each peer. */
  readonly comparedAt: Pick<StoredTimestamps, 'set'>;
}

interface Streamer {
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
  /** The ring's `lastMove` when the round began. */
  readonly lastMove: number;
  /** The key at which the round joined the scan; `undefined` until it has. */
  start: Uint8Array | undefined;
  /** Whether the scan has wrapped around since the round joined. */
  hasWrapped: boolean;
}

/** The comparison in use, and the ring and peers for which it was built. */
interface ActiveComparison {
  readonly ring: Ring;
  readonly sources: ReadonlyMap<string, TokenSet>;
  readonly comparison: GroupComparison;
}

const roundsMax = 256;

/**
 * On-demand repair: pulls tokens from all their other replicas. Peers request a round after an
 * unclean shutdown, and as a step of tombstone GC.
 *
 * All rounds share one circular scan of the key space. A round joins at the next slice and
 * completes when the scan returns to that key. After a cluster-wide crash every node requests a
 * round from every other within seconds, and this costs little more than a single scan.
 */
export class CopyRounds {
  readonly #context: CopyRoundsContext;
  readonly #streamer: Streamer;
  readonly #rounds = new Map<bigint, Round>();
  readonly #done = new Set<bigint>();
  #active: ActiveComparison | undefined;
  #scan: Promise<void> | undefined;
  #isStopped = false;

  constructor(context: CopyRoundsContext, streamer: Streamer) {
    this.#context = context;
    this.#streamer = streamer;
  }

  /** Waits for the current slice. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#scan;
  }

  /**
   * Starts or polls a round. The round covers all data written before the first call with its id.
   *
   * @returns whether the round is complete. A failed round restarts on the next call.
   */
  want(round: bigint, tokens: TokenSet): boolean {
    if (this.#done.has(round)) return true;
    if (!this.#rounds.has(round) && this.#rounds.size < roundsMax) {
      const { clock, ring } = this.#context;
      const began = { beganMs: clock.realtimeMs(), lastMove: ring.current.lastMove };
      this.#rounds.set(round, { tokens, ...began, start: undefined, hasWrapped: false });
    }
    this.#scan ??= this.#scanUntilIdle();
    return false;
  }

  async #scanUntilIdle(): Promise<void> {
    let start: Uint8Array = new Uint8Array();
    while (this.#rounds.size > 0 && !this.#isStopped) {
      const beganMs = this.#context.clock.monotonicMs();
      const rounds = [...this.#rounds];
      const slice = await this.#copySlice(this.#comparisonFor(rounds, start), start);
      for (const [id, round] of rounds) {
        if (slice === undefined) this.#rounds.delete(id);
        else if (isRoundOver(round, slice)) this.#complete(id, round);
      }
      start = slice?.end ?? new Uint8Array();
      await throttleAfter(this.#context.clock, beganMs);
    }
    this.#scan = undefined;
  }

  /**
   * Starts a new comparison if rounds join the scan here or the ring has changed. A comparison may reuse
   * any digest computed since it began, so an older one could hide a write that a joining round must copy.
   */
  #comparisonFor(
    rounds: readonly (readonly [bigint, Round])[],
    start: Uint8Array,
  ): ActiveComparison {
    const ring = this.#context.ring.current;
    const joining = rounds.filter(([, round]) => round.start === undefined);
    for (const [, round] of joining) round.start = start;
    if (this.#active?.ring === ring && joining.length === 0) return this.#active;
    const tokens = rounds.reduce((all, [, round]) => all.union(round.tokens), noTokens);
    const sources = this.#sourcesOf(tokens, ring);
    this.#active = { ring, sources, comparison: new GroupComparison(this.#context, sources) };
    return this.#active;
  }

  /** The peers to compare with, and the tokens that each shares with this node. */
  #sourcesOf(tokens: TokenSet, { partitioner }: Ring): ReadonlyMap<string, TokenSet> {
    const sources = this.#streamer.sourcesOf(tokens);
    if (partitioner.name !== 'hash') return sources;
    // A hash ring interleaves the keys of all tokens, so including every token costs nothing and
    // lets more peers reuse the digests.
    const all = this.#streamer.sourcesOf(allTokens);
    return new Map([...all].filter(([source]) => sources.has(source)));
  }

  /** @returns `undefined` if not everything could be copied. */
  async #copySlice(
    { comparison, sources }: ActiveComparison,
    start: Uint8Array,
  ): Promise<GroupSlice | undefined> {
    const slice = await comparison.next(start);
    for (const source of slice?.differing ?? []) {
      const shared = sources.get(source) ?? noTokens;
      const range = { start, end: slice?.end };
      if (!(await this.#streamer.copyFrom(source, shared, range))) return undefined;
    }
    return slice;
  }

  #complete(id: bigint, { tokens, beganMs, lastMove }: Round): void {
    const { comparedAt, logger, node, ring } = this.#context;
    this.#rounds.delete(id);
    this.#done.add(id);
    for (const round of [...this.#done].slice(0, -roundsMax)) this.#done.delete(round);
    logger.info('tokens copied from all their other replicas', { tokens: tokens.tokens().length });
    // If tokens moved in the meantime, their new replicas have not been compared.
    if (ring.current.lastMove !== lastMove) return;
    const all = this.#streamer.sourcesOf(ring.current.tokensHeld(node));
    for (const [source, shared] of this.#streamer.sourcesOf(tokens)) {
      // A round that covered every shared token also counts as the daily anti-entropy run.
      if (all.get(source)?.without(shared).isEmpty) comparedAt.set(source, beganMs);
    }
  }
}

/** Whether the scan has covered all keys since the round joined. Records a wraparound. */
function isRoundOver(round: Round, { end }: GroupSlice): boolean {
  const { start, hasWrapped } = round;
  assert(start !== undefined, 'a slice counts only for rounds that have joined the scan');
  if (end !== undefined) return hasWrapped && compareBytes(end, start) >= 0;
  round.hasWrapped = true;
  return hasWrapped || start.length === 0;
}
