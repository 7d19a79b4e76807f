import { reached } from '../../base/rare-paths.ts';
import type { Token } from '../../model/partitioner.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { TokenSet } from '../../model/token-set.ts';
import { BackgroundTask } from '../process/background-task.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { GcThresholds } from '../protocol/gc-thresholds.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import type { GcVote, GcVotes } from '../storage/state/gc-votes.ts';
import { recoverOutcome } from './gc-consensus.ts';

/** Dependencies of {@link GcRecovery}. */
export interface GcRecoveryContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly gcThresholds: GcThresholdStore;
  readonly gcVotes: GcVotes;
  readonly replicas: ReplicaDirectory;
  readonly bootstrap: { isBootstrapped(token: Token): boolean };
}

const retryMs = 500;
/** Failed ballots with every acceptor reachable, after which too many must have lost their state. */
const futileBallotsMax = 20;

/**
 * Resolves tokens that an interrupted tombstone GC round left in doubt.
 *
 * A token has a GC threshold, below which tombstones may be purged, and a closed timestamp, below which the
 * replica refuses new records. They are equal between rounds. A round first raises ("closes") the timestamp.
 * A commit then raises the threshold to match, and an abort lowers the timestamp again. Until then the token
 * is in doubt and creates fail, because their versions derive from the threshold.
 *
 * Another replica may show the outcome. If it has raised its threshold, the round committed. If its
 * timestamp is not closed, the round aborted or can no longer commit, because this node has left it.
 * Otherwise a majority decides; see gc-consensus.ts.
 */
export class GcRecovery {
  readonly #context: GcRecoveryContext;
  readonly #isInRound: (token: Token) => boolean;
  readonly #task: BackgroundTask;
  #isStarted = false;
  #futileBallots = 0;

  /** @param isInRound whether this node still follows the leader of a round for the token. */
  constructor(context: GcRecoveryContext, isInRound: (token: Token) => boolean) {
    this.#context = context;
    this.#isInRound = isInRound;
    this.#task = new BackgroundTask(context, {
      name: 'tombstone GC recovery',
      step: () => this.#attempt(),
      delayMs: () =>
        this.#isStarted && this.#hasWork()
          ? retryMs * (0.5 + context.random.fraction())
          : undefined,
    });
  }

  start(): void {
    this.#isStarted = true;
    // A bootstrapping replica inherits closed timestamps from its sources.
    this.#context.ring.onChange(() => this.wake());
    this.wake();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** Starts resolving, and continues until no token is in doubt. */
  wake(): void {
    this.#task.start();
  }

  /** Whether a vote on one of the tokens is open. A new round could contradict its outcome. */
  isVoting(tokens: TokenSet): boolean {
    return this.#context.gcVotes
      .all()
      .some((vote) => this.#undecided(vote).some((token) => tokens.has(token)));
  }

  #hasWork(): boolean {
    const { bootstrap, gcVotes } = this.#context;
    const mayNeedRecovery = (token: Token) =>
      this.#isClosed(token) || !bootstrap.isBootstrapped(token);
    return gcVotes.all().length > 0 || this.#held().some(mayNeedRecovery);
  }

  async #attempt(): Promise<void> {
    const { gcVotes, node, replicas, ring } = this.#context;
    if (!replicas.servesReads(node)) return;
    const peers = ring.current.nodes.filter((peer) => peer !== node && replicas.servesReads(peer));
    await Promise.all(peers.map((peer) => this.#learnFrom(peer)));
    await Promise.all(gcVotes.all().map((vote) => this.#decide(vote)));
  }

  async #learnFrom(peer: string): Promise<void> {
    const { gcThresholds, ring } = this.#context;
    const { closedTimestamps } = gcThresholds;
    const shared = this.#held().filter(
      (token) =>
        this.#isClosed(token) && !this.#isInRound(token) && ring.current.holds(peer, token),
    );
    if (shared.length === 0) return;
    const [complete, closed, raised] = await Promise.all([
      askReplica(this.#context, peer, { operation: 'read-bootstrapped' }),
      askReplica(this.#context, peer, { operation: 'read-closed-timestamps' }),
      askReplica(this.#context, peer, { operation: 'read-gc-thresholds' }),
    ]);
    if (
      complete.outcome !== 'bootstrapped' ||
      closed.outcome !== 'thresholds' ||
      raised.outcome !== 'thresholds'
    )
      return;
    const theirTokens = TokenSet.fromBytes(complete.tokens);
    const theirClosed = GcThresholds.fromBytes(closed.thresholds);
    const theirThresholds = GcThresholds.fromBytes(raised.thresholds);
    const tokens = shared.filter(
      (token) =>
        theirTokens.has(token) &&
        this.#isClosed(token) &&
        gcThresholds.closedTimestampOf(token) === closedTimestamps.of(token),
    );
    await Promise.all([
      this.#apply(
        'commit',
        tokens.filter((token) => theirThresholds.of(token) === closedTimestamps.of(token)),
      ),
      this.#apply(
        'abort',
        tokens.filter((token) => theirClosed.of(token) === gcThresholds.gcThresholdOf(token)),
      ),
    ]);
  }

  async #decide(vote: GcVote): Promise<void> {
    reached('gc: recovery decides a round');
    const { gcVotes, replicas, ring } = this.#context;
    if (this.#undecided(vote).length === 0) return gcVotes.delete(vote.round);
    if (vote.tokens.some(this.#isInRound)) return;
    const outcome = await recoverOutcome(this.#context, vote);
    const members = vote.acceptors.filter((node) => ring.current.nodes.includes(node));
    const areAllUp = members.every(
      (node) => replicas.servesReads(node) && replicas.takesWrites(node, true),
    );
    this.#futileBallots = outcome === undefined && areAllUp ? this.#futileBallots + 1 : 0;
    if (outcome !== undefined) return this.#apply(outcome, this.#undecided(vote));
    // After a restore, only a new round with every node can resolve the tokens.
    if (this.#futileBallots > futileBallotsMax) await gcVotes.delete(vote.round);
  }

  async #apply(outcome: 'commit' | 'abort', tokens: readonly Token[]): Promise<void> {
    const { gcThresholds, logger } = this.#context;
    if (tokens.length === 0) return;
    if (outcome === 'commit')
      await gcThresholds.raise(tokens, (token) => gcThresholds.closedTimestampOf(token));
    else await gcThresholds.setClosedTimestamps(tokens, (token) => gcThresholds.newest.of(token));
    logger.info('interrupted tombstone GC round resolved', { outcome, tokens: tokens.length });
  }

  /** The vote's tokens that are still closed at its round's target. */
  #undecided({ tokens, threshold }: GcVote): readonly Token[] {
    const { gcThresholds } = this.#context;
    return tokens.filter(
      (token) => this.#isClosed(token) && gcThresholds.closedTimestampOf(token) === threshold,
    );
  }

  #isClosed(token: Token): boolean {
    const { bootstrap, gcThresholds } = this.#context;
    return gcThresholds.isRoundPending(token) && bootstrap.isBootstrapped(token);
  }

  #held(): readonly Token[] {
    const { node, ring } = this.#context;
    return ring.current.tokensHeld(node).tokens();
  }
}
