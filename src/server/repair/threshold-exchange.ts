import type { Token } from '../../model/partitioner.ts';
import { laterClock } from '../../model/version.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { GcThresholds } from '../protocol/gc-thresholds.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';

/**
 * Compares this node's floors with those of its peers whenever they can be reached.
 *
 * No replica raises a floor before all of them have sealed it on their disks. So a peer's floor
 * above this node's own seal means that this is not the disk that sealed it: it is an old copy,
 * which may hold what has been deleted and purged since. A node that starts without data adopts the
 * floors of its peers instead.
 */
export interface ThresholdExchangeContext extends NodeContext {
  readonly floors: GcThresholdStore;
  readonly replicas: ReplicaDirectory;
  readonly onOutdated: () => void;
  /** Whether this node adopts its peers' floors, having lost its own. */
  readonly isAdopting: () => boolean;
  /** Whether this node has all of a token: whoever enters one takes its floor last. */
  readonly arrivals: { isWhole(token: Token): boolean };
}

const tellEveryMs = 60_000;

export class ThresholdExchange {
  readonly #context: ThresholdExchangeContext;
  readonly #unknown: Set<string>;
  #verifying: Promise<void> | undefined;
  #isOutdated = false;
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: ThresholdExchangeContext) {
    this.#context = context;
    this.#unknown = new Set(this.#peers());
  }

  /** Whether this process has seen the floors of all peers that have shared tokens with it since it started. */
  get knowsAll(): boolean {
    const { nodes } = this.#context.ring.current;
    return [...this.#unknown].every((peer) => !nodes.includes(peer));
  }

  /** Learns the floors of a peer; `undefined` if it does not answer. */
  async ask(peer: string): Promise<GcThresholds | undefined> {
    const reply = await askReplica(this.#context, peer, { operation: 'read-floors' });
    if (reply.outcome !== 'floors') return undefined;
    const theirs = GcThresholds.fromBytes(reply.floors);
    try {
      await this.#learn(peer, theirs);
    } catch {
      // The disk is full or has failed, which is reported elsewhere.
      return undefined;
    }
    return theirs;
  }

  /**
   * Compares with all peers again, because a message claimed a floor above the own seal. Anybody
   * can send such a message, so only what peers answer on links that this node opened may end it.
   */
  verify(): Promise<void> {
    this.#verifying ??= Promise.all(this.#peers().map((peer) => this.ask(peer))).then(() => {
      this.#verifying = undefined;
      this.#tellOfDoubt();
    });
    return this.#verifying;
  }

  #tellOfDoubt(): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (this.#isOutdated || this.#context.isAdopting()) return;
    if (nowMs < this.#toldAtMs + tellEveryMs) return;
    this.#toldAtMs = nowMs;
    this.#context.logger.warn(
      'a message was refused: it says that the data of this node is an older copy, and none of the other nodes agrees',
    );
  }

  async #learn(peer: string, theirs: GcThresholds): Promise<void> {
    const { floors, onOutdated } = this.#context;
    const higher = this.#shared(peer).filter(
      (token) => theirs.of(token) > floors.closedTimestampOf(token),
    );
    if (this.#context.isAdopting()) {
      const tokens = this.#shared(peer);
      await Promise.all([
        floors.seal(tokens, (token) =>
          laterClock(theirs.of(token), floors.closedTimestampOf(token)),
        ),
        floors.raise(tokens, (token) => theirs.of(token)),
      ]);
    } else if (higher.length > 0) {
      this.#isOutdated = true;
      onOutdated();
    }
    this.#unknown.delete(peer);
  }

  /** The nodes that share tokens with this one. */
  #peers(): readonly string[] {
    const { node, ring } = this.#context;
    return ring.current.nodes.filter((peer) => peer !== node && this.#shared(peer).length > 0);
  }

  /** The tokens that this node and a peer both hold. */
  #shared(peer: string): readonly Token[] {
    const { arrivals, node } = this.#context;
    const ring = this.#context.ring.current;
    const shared = ring.tokensHeld(node).common(ring.tokensHeld(peer)).tokens();
    return shared.filter((token) => arrivals.isWhole(token));
  }
}
