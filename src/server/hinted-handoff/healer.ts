import type { Token } from '../../model/partitioner.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { recordBytes } from '../../model/versioned-value.ts';
import { Pause } from '../process/pause.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { Hint, RepairBacklog } from './repair-backlog.ts';

/**
 * Brings one target what it lacks according to the ledger of this node, without any client traffic:
 * its hints first, since they are exact, then its dirty tokens.
 *
 * It looks within a second of news that may help, at a random moment so that all nodes do not turn to
 * the target at once, and every 10 s in case news was lost.
 *
 * **Hints** are sent in batches. The target sets the pace, and its clients come first: the next batch
 * leaves some time after the last was acknowledged. Batches are small, since a client's request that
 * meets one waits for all of it, and shrink while acknowledgements are slow. A hint is forgotten only
 * when the target has acknowledged it durably, by exact key and version. If the target does not hold the
 * token any more, its hint goes to those that have entered it.
 *
 * **Dirty tokens** the target copies itself from all their other replicas. It is asked again and again
 * until it says that a copy begun after the first request has ended well. Such a round clears the marks
 * it began with, but not those set again meanwhile: the copy may have passed before what they stand
 * for. Tokens wait until all their replicas can be asked, since a copy from fewer proves nothing; then they
 * get a round of their own.
 */
export interface HealerContext extends NodeContext {
  readonly ledger: RepairBacklog;
  readonly replicas: ReplicaDirectory;
}

const sweepEveryMs = 10_000;
const startDelayMsMax = 1_000;
const askEveryMs = 2_000;
const batchMin = 16;
const batchMax = 128;
const batchBytesMax = 1024 * 1024;
/** From one batch to the next: 100,000 hints of one holder take 40 s, those of three 13 s. */
const batchEveryMs = 50;
/** The rest after a batch that took longer. */
const restMs = 5;
const slowBatchMs = 100;

/** A copy that the target was asked for. */
interface Round {
  readonly id: bigint;
  readonly tokens: TokenSet;
  /** Marked since the round began. */
  again: TokenSet;
}

export class Healer {
  readonly #context: HealerContext;
  readonly #target: string;
  readonly #pause: Pause;
  #isWoken = true;
  /** The last change of replicas after which all hints were for tokens that the target holds. */
  #passedOnAt = 0;
  /** No token is in two of them. */
  #rounds: readonly Round[] = [];
  #running: Promise<void> | undefined;

  constructor(context: HealerContext, target: string) {
    this.#context = context;
    this.#target = target;
    this.#pause = new Pause(context.clock);
    context.ledger.onMark((marked, tokens) => {
      if (marked !== target) return;
      for (const round of this.#rounds) round.again = round.again.union(tokens);
      this.wake();
    });
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Settles when nothing is under way. */
  async stop(): Promise<void> {
    this.#pause.end();
    await this.#running;
  }

  /** Looks again soon: there is news of the target, of another replica or of the ledger. */
  wake(): void {
    if (this.#isWoken) return;
    this.#isWoken = true;
    this.#pause.cut();
  }

  async #run(): Promise<void> {
    const { ledger, random } = this.#context;
    for (let delayMs = 0; !this.#pause.isEnded; ) {
      if (!this.#isWoken) await this.#pause.rest(delayMs);
      if (this.#isWoken) await this.#pause.rest(1 + random.fraction() * startDelayMsMax);
      if (this.#pause.isEnded) return;
      this.#isWoken = false;
      ledger.expireHints(this.#target);
      await this.#passOn();
      await this.#replayHints();
      delayMs = (await this.#copyTokens()) ? askEveryMs : sweepEveryMs;
    }
  }

  /** Finds new targets for the hints that this one needs no more. */
  async #passOn(): Promise<void> {
    const { ledger, ring } = this.#context;
    const { lastMove, partitioner } = ring.current;
    if (lastMove === this.#passedOnAt) return;
    const target = this.#target;
    const hints = ledger.hintsFor(target);
    for (let some = take(hints, batchMax); some.length > 0; some = take(hints, batchMax)) {
      for (const { key, record } of some) {
        const token = partitioner.tokenOf(key);
        if (ring.current.holds(target, token)) continue;
        const { enteredAt } = ring.current.placeOf(token);
        for (const heir of Object.keys(enteredAt)) ledger.keep(heir, key, record);
        ledger.removeHint(target, key, record.version);
      }
      await this.#pause.rest(restMs);
      if (this.#pause.isEnded) return;
    }
    this.#passedOnAt = lastMove;
  }

  async #replayHints(): Promise<void> {
    const { ledger, logger } = this.#context;
    const target = this.#target;
    if (ledger.hintCount(target) === 0 || !this.#canSend()) return;
    logger.info('replaying hints', { target });
    let delivered = 0;
    // A newer version that took the place of a hint already passed is found from the first again.
    for (let isNewsLikely = true; isNewsLikely; ) {
      const pass = await this.#passThrough(ledger.hintsFor(target));
      delivered += pass.settled;
      isNewsLikely = pass.settled > 0 && pass.failed === 0;
    }
    logger.info('hints replayed', { target, delivered, left: ledger.hintCount(target) });
  }

  /** Sends hints until there are no more, or the target takes none. */
  async #passThrough(hints: Iterator<Hint>) {
    const { clock } = this.#context;
    const pass = { settled: 0, failed: 0 };
    for (let batchSize = batchMin; this.#canSend(); ) {
      const batch = take(hints, batchSize);
      if (batch.length === 0) break;
      const sentAtMs = clock.monotonicMs();
      const outcomes = await Promise.all(batch.map((hint) => this.#deliver(hint)));
      const settled = outcomes.filter(Boolean).length;
      pass.settled += settled;
      pass.failed += batch.length - settled;
      // One hint that the target cannot take does not hold back those behind it.
      if (settled === 0) break;
      const tookMs = clock.monotonicMs() - sentAtMs;
      const isSlow = settled < batch.length / 2 || tookMs > slowBatchMs;
      batchSize = Math.min(batchMax, Math.max(batchMin, isSlow ? batchSize / 2 : batchSize * 2));
      await this.#pause.rest(Math.max(restMs, batchEveryMs - tookMs));
    }
    return pass;
  }

  /** @returns whether the ledger is done with the hint. */
  async #deliver({ key, record }: Hint): Promise<boolean> {
    const { ledger } = this.#context;
    const request = { operation: 'spread', key, record } as const;
    const reply = await askReplica(this.#context, this.#target, request);
    const refusal = reply.outcome === 'refused' ? reply.reason : undefined;
    // Below the floor of its token a hint comes too late: nobody may hold it any more.
    if (reply.outcome === 'ok' || refusal === 'below-floor') {
      ledger.removeHint(this.#target, key, record.version);
      return true;
    }
    if (refusal !== 'not-a-replica') return false;
    ledger.abandonHint(this.#target, key, record.version);
    return true;
  }

  /** Asks the target to copy its dirty tokens. @returns whether it is to be asked again soon. */
  async #copyTokens(): Promise<boolean> {
    const { ledger, logger } = this.#context;
    const target = this.#target;
    this.#followTokens();
    for (const round of this.#rounds) {
      const request = {
        operation: 'copy',
        tokens: round.tokens.toBytes(),
        round: round.id,
      } as const;
      const reply = await askReplica(this.#context, target, request);
      if (reply.outcome !== 'copying' || !reply.isDone) continue;
      this.#rounds = this.#rounds.filter((other) => other !== round);
      ledger.unmark(target, round.tokens.without(round.again));
      const left = ledger.dirtyTokens(target).tokens().length;
      logger.info('dirty tokens copied', { target, copied: round.tokens.tokens().length, left });
      if (left > 0) this.wake();
    }
    return this.#rounds.length > 0;
  }

  /** Ends the rounds that cannot go on, and begins one for all tokens that can be copied by now. */
  #followTokens(): void {
    const { ledger, logger, random, ring } = this.#context;
    const target = this.#target;
    const dirty = ledger.dirtyTokens(target);
    const held = dirty.common(ring.current.tokensHeld(target));
    // Whoever holds the others now got them in another way.
    if (held !== dirty) ledger.unmark(target, dirty.without(held));
    const able = TokenSet.of(held.tokens().filter((token) => this.#canCopy(token)));
    this.#rounds = this.#rounds.filter(({ tokens }) => tokens.without(able).isEmpty);
    const tokens = this.#rounds.reduce((left, round) => left.without(round.tokens), able);
    if (tokens.isEmpty) return;
    this.#rounds = [...this.#rounds, { id: random.uint64(), tokens, again: noTokens }];
    logger.info('asking for a copy of dirty tokens', { target, tokens: tokens.tokens().length });
  }

  #canSend(): boolean {
    return !this.#pause.isEnded && this.#context.replicas.takesWrites(this.#target);
  }

  #canCopy(token: Token): boolean {
    const { replicas, ring } = this.#context;
    return ring.current
      .preferenceList(token)
      .every((node) =>
        node === this.#target ? replicas.takesWrites(node) : replicas.servesReads(node),
      );
  }
}

/** The next hints, fewer if they are large. */
function take(hints: Iterator<Hint>, count: number): readonly Hint[] {
  const taken: Hint[] = [];
  for (let bytes = 0; taken.length < count && bytes < batchBytesMax; ) {
    const next = hints.next();
    if (next.done === true) break;
    taken.push(next.value);
    bytes += recordBytes(next.value.key, next.value.record);
  }
  return taken;
}
