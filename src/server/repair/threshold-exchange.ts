import { rethrowIfBug } from '../../base/assert.ts';
import type { Token } from '../../model/partitioner.ts';
import { laterClock } from '../../model/version.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { GcThresholds } from '../protocol/gc-thresholds.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';

/** Dependencies of {@link ThresholdExchange}. */
export interface ThresholdExchangeContext extends NodeContext {
  readonly gcThresholds: GcThresholdStore;
  readonly replicas: ReplicaDirectory;
  /** Takes the node out of service. Called for every response that proves the local disk outdated. */
  readonly onOutdated: () => void;
  /** Whether this node lost its GC thresholds (it is rebuilding or in-memory) and adopts its peers'. */
  readonly isAdopting: () => boolean;
  /** Whether a token is fully bootstrapped. Its GC threshold is adopted only at the end. */
  readonly bootstrap: { isBootstrapped(token: Token): boolean };
}

const logIntervalMs = 60_000;

/**
 * Compares GC thresholds with reachable peers to detect an outdated disk.
 *
 * Each token has a GC threshold, below which tombstones may be purged, and a closed timestamp, below which
 * the replica refuses new records.
 *
 * No replica raises a threshold until all replicas have durably closed that timestamp. A peer's
 * threshold above the local closed timestamp therefore proves that the local disk is an old copy,
 * which may hold values whose tombstones have been collected. A node that starts without data
 * adopts its peers' thresholds instead.
 */
export class ThresholdExchange {
  readonly #context: ThresholdExchangeContext;
  /** The ring's `lastMove` when each peer was checked. A rebuild may start with an outdated ring. */
  readonly #checkedAt = new Map<string, number>();
  #verifying: Promise<void> | undefined;
  #isOutdated = false;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: ThresholdExchangeContext) {
    this.#context = context;
  }

  /** Whether this process has seen the final thresholds of all peers that share its tokens. */
  get knowsAll(): boolean {
    const { lastMove } = this.#context.ring.current;
    return this.#peers().every((peer) => this.#checkedAt.get(peer) === lastMove);
  }

  /** Fetches and checks a peer's GC thresholds; `undefined` on failure. */
  async ask(peer: string): Promise<GcThresholds | undefined> {
    const reply = await askReplica(this.#context, peer, { operation: 'read-gc-thresholds' });
    if (reply.outcome !== 'thresholds') return undefined;
    const theirs = GcThresholds.fromBytes(reply.thresholds);
    try {
      await this.#checkOrAdopt(peer, theirs);
    } catch (error: unknown) {
      rethrowIfBug(error);
      // The disk is full or has failed, which is reported elsewhere.
      return undefined;
    }
    return theirs;
  }

  /**
   * Rechecks all peers after a message claimed a threshold above the local closed timestamp. Such a
   * message could be forged, so only responses on links that this node opened may shut it down.
   */
  verify(): Promise<void> {
    this.#verifying ??= Promise.all(this.#peers().map((peer) => this.ask(peer))).then(() => {
      this.#verifying = undefined;
      this.#logUnconfirmedClaim();
    });
    return this.#verifying;
  }

  #logUnconfirmedClaim(): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (this.#isOutdated || this.#context.isAdopting()) return;
    if (nowMs < this.#loggedAtMs + logIntervalMs) return;
    this.#loggedAtMs = nowMs;
    this.#context.logger.warn(
      'rejected a message claiming that the data of this node is an older copy: no peer confirms it',
    );
  }

  async #checkOrAdopt(peer: string, theirs: GcThresholds): Promise<void> {
    const { gcThresholds, onOutdated, ring } = this.#context;
    const { lastMove } = ring.current;
    const higher = this.#shared(peer).filter(
      (token) => theirs.of(token) > gcThresholds.closedTimestampOf(token),
    );
    if (this.#context.isAdopting()) {
      const tokens = this.#shared(peer);
      await Promise.all([
        gcThresholds.setClosedTimestamps(tokens, (token) =>
          laterClock(theirs.of(token), gcThresholds.closedTimestampOf(token)),
        ),
        gcThresholds.raise(tokens, (token) => theirs.of(token)),
      ]);
      if (this.#checkedAt.get(peer) !== lastMove && (await this.#mayRaise(peer))) return;
    } else if (higher.length > 0) {
      this.#isOutdated = true;
      onOutdated();
    }
    this.#checkedAt.set(peer, lastMove);
  }

  /** Whether a round that the lost disk had closed may still raise a peer's thresholds. */
  async #mayRaise(peer: string): Promise<boolean> {
    const reply = await askReplica(this.#context, peer, { operation: 'read-closed-timestamps' });
    if (reply.outcome !== 'thresholds')
      return reply.outcome !== 'refused' || reply.reason !== 'rebuilding';
    const [closed, own] = [GcThresholds.fromBytes(reply.thresholds), this.#context.gcThresholds];
    return this.#shared(peer).some((token) => closed.of(token) > own.closedTimestampOf(token));
  }

  /** The nodes that share tokens with this one. */
  #peers(): readonly string[] {
    const { node, ring } = this.#context;
    return ring.current.nodes.filter((peer) => peer !== node && this.#shared(peer).length > 0);
  }

  /** The tokens that this node and a peer both hold. */
  #shared(peer: string): readonly Token[] {
    const { bootstrap, node } = this.#context;
    const ring = this.#context.ring.current;
    const shared = ring.tokensHeld(node).common(ring.tokensHeld(peer)).tokens();
    return shared.filter((token) => bootstrap.isBootstrapped(token));
  }
}
