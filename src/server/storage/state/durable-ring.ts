import { QuorateError } from '../../../base/quorate-error.ts';
import { Ring, type RingKeeper } from '../../../model/ring.ts';
import { type ReplicaReply, refused } from '../../protocol/replica-messages.ts';
import type { RingRequest } from '../../protocol/topology-messages.ts';
import { DurableState } from './durable-state.ts';
import { voteOnRing } from './ring-vote.ts';
import type { StateFile } from './state-file.ts';
import { noStoredRing, type StoredRing } from './stored-ring.ts';

/** The data format, which records whether transactions are enabled, so that earlier releases refuse the data. */
export interface TransactionFormat {
  readonly hasTransactions: boolean;
  /** Durably raises the format. @throws StorageError */
  enableTransactions(): void;
}

/**
 * Persists the current ring and this node's votes on the next. They have a preallocated file of
 * their own, so that a node with a full disk can still follow ring changes.
 *
 * Each ring epoch is one Paxos decision among the token owners. A ring becomes `current`, and listeners run,
 * only once it is durable. A node that lost its disk has forgotten its promises, so it abstains on epochs
 * below `votesFrom`, which is `Number.MAX_SAFE_INTEGER` until {@link confirm}.
 */
export class DurableRing implements RingKeeper {
  readonly #first: Ring;
  readonly #state: DurableState<StoredRing>;
  readonly #listeners: ((ring: Ring, before: Ring) => void)[] = [];
  readonly #format: TransactionFormat;
  readonly #onFailure: (error: QuorateError) => void;
  #current: Ring;

  /** @param first the cluster's initial ring. */
  constructor(
    file: StateFile<StoredRing>,
    first: Ring,
    onFailure: (error: QuorateError) => void,
    format: TransactionFormat,
  ) {
    this.#format = format;
    this.#onFailure = onFailure;
    this.#first = first;
    this.#state = new DurableState(file, onFailure);
    this.#current = this.#ringIn(this.#state.durable);
  }

  get current(): Ring {
    return this.#current;
  }

  get formerCluster(): string | undefined {
    return this.#state.durable.formerCluster;
  }

  adopt(ring: Ring): Promise<void> | undefined {
    try {
      if (ring.hasTransactions) this.enableTransactions();
    } catch (error: unknown) {
      return Promise.reject(error);
    }
    if (ring.epoch <= this.#current.epoch) return undefined;
    // The epoch is decided, so its acceptor state is obsolete.
    const after = ({ votesFrom }: StoredRing) => ({ ...noStoredRing, ring, votesFrom });
    return this.#state
      .update((stored) => (this.#ringIn(stored).epoch >= ring.epoch ? stored : after(stored)))
      .then(() => this.#publish());
  }

  async setBaseline(versionBaseline: bigint): Promise<void> {
    const { epoch } = this.#current;
    if (versionBaseline === this.#current.versionBaseline) return;
    await this.#state.update((stored) => {
      const ring = this.#ringIn(stored);
      // A newer ring that arrived in the meantime has its own baseline.
      if (ring.epoch !== epoch) return stored;
      return { ...stored, ring: new Ring({ ...ring, versionBaseline }) };
    });
    this.#publish();
  }

  enableTransactions(): void {
    if (this.#format.hasTransactions) return;
    try {
      this.#format.enableTransactions();
    } catch (error: unknown) {
      // A node that continued could expose decisions, or write an export without them.
      this.#onFailure(QuorateError.from(error));
      throw error;
    }
    this.#publish();
  }

  onChange(listener: (ring: Ring, before: Ring) => void): void {
    this.#listeners.push(listener);
  }

  /** Handles a prepare or accept for the next ring, and replies once the vote is durable. */
  async vote({ epoch, vote }: RingRequest & { readonly epoch?: number | undefined }) {
    let reply: ReplicaReply = refused('stale-ring');
    await this.#state.update((stored) => {
      if (this.#ringIn(stored).epoch !== epoch) return stored;
      const result = voteOnRing(stored, epoch + 1, vote);
      reply = result.reply;
      return result.state;
    });
    return reply;
  }

  /** Whether this node lost its disk and has not yet confirmed the current ring. */
  get isUncertain(): boolean {
    return this.#state.latest.votesFrom === Number.MAX_SAFE_INTEGER;
  }

  /** Whether this node may vote on the next ring. */
  get hasVote(): boolean {
    return this.#state.latest.votesFrom <= this.#current.epoch + 1;
  }

  /**
   * Records that the current ring is the newest. The node still abstains on the next epoch, on
   * which it may have voted before it lost its disk.
   */
  async confirm(): Promise<void> {
    const { epoch, owners } = this.#current;
    // With two acceptors every quorum includes the other node, which remembers any decision.
    const isOpenVoteSafe = new Set(owners).size <= 2;
    const votesFrom = epoch + (isOpenVoteSafe ? 1 : 2);
    await this.#state.update((stored) => ({ ...stored, votesFrom }));
  }

  /** Waits for pending writes. */
  stop(): Promise<void> {
    return this.#state.stop();
  }

  /** Until the first ring change, the replicas file defines everything but the baseline. */
  #ringIn({ ring }: StoredRing): Ring {
    const { hasTransactions } = this.#format;
    const isFirst = ring === undefined || ring.epoch <= this.#first.epoch;
    const base = isFirst ? this.#first : ring;
    const { versionBaseline } = ring ?? base;
    const isSame =
      base.versionBaseline === versionBaseline && base.hasTransactions === hasTransactions;
    return isSame ? base : new Ring({ ...base, versionBaseline, hasTransactions });
  }

  #publish(): void {
    const before = this.#current;
    const durable = this.#ringIn(this.#state.durable);
    const fields = ['epoch', 'versionBaseline', 'hasTransactions'] as const;
    if (fields.every((field) => durable[field] === before[field])) return;
    this.#current = durable;
    for (const listener of this.#listeners) listener(durable, before);
  }
}
