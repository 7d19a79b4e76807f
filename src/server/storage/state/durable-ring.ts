import { decodeText, encodeText } from '../../../base/bytes.ts';
import type { QuorateError } from '../../../base/quorate-error.ts';
import type { Ring, RingKeeper } from '../../../model/ring.ts';
import { formatVersion, parseVersion, type Version } from '../../../model/version.ts';
import { mayAccept, mayPromise } from '../../paxos/acceptor.ts';
import { type ReplicaReply, refused } from '../../protocol/replica-messages.ts';
import type { RingRequest, RingVote } from '../../protocol/topology-messages.ts';
import { formatRing, parseRing } from '../../ring/ring-text.ts';
import type { StateFormat } from './disk-state-file.ts';
import { DurableState } from './durable-state.ts';
import type { StateFile } from './state-file.ts';

/** What is kept of the ring. */
export interface StoredRing {
  /** `undefined` as long as it is the first one, which the replicas file describes. */
  readonly ring: Ring | undefined;
  /** The greatest ballot that is promised for the next one. */
  readonly promised: Version | undefined;
  /** What was accepted as the next one. */
  readonly accepted: RingVote | undefined;
  /** The first epoch that this node helps to decide: it may have voted on others and not know it. */
  readonly votesFrom: number;
}

export const noStoredRing: StoredRing = {
  ring: undefined,
  promised: undefined,
  accepted: undefined,
  votesFrom: 0,
};

/** What a node begins with that has lost its disk, and with it what it had promised. */
export function lostRing(ring: Ring | undefined): StoredRing {
  return { ...noStoredRing, ring, votesFrom: Number.MAX_SAFE_INTEGER };
}

/**
 * The current ring, and this node's votes about the next, in a file of their own that takes them even when
 * the disk is full: a node that could not follow the others would stop at every change.
 */
export class DurableRing implements RingKeeper {
  readonly #first: Ring;
  readonly #state: DurableState<StoredRing>;
  readonly #listeners: ((ring: Ring, before: Ring) => void)[] = [];
  #current: Ring;

  /** @param first the first ring of the cluster. */
  constructor(file: StateFile<StoredRing>, first: Ring, onFailure: (error: QuorateError) => void) {
    this.#first = first;
    this.#state = new DurableState(file, onFailure);
    this.#current = this.#state.durable.ring ?? first;
  }

  get current(): Ring {
    return this.#current;
  }

  adopt(ring: Ring): Promise<void> | undefined {
    if (ring.epoch <= this.#current.epoch) return undefined;
    // What was voted on is decided.
    const after = ({ votesFrom }: StoredRing) => ({ ...noStoredRing, ring, votesFrom });
    return this.#state
      .update((kept) => (this.#ringIn(kept).epoch >= ring.epoch ? kept : after(kept)))
      .then(() => this.#follow());
  }

  onChange(listener: (ring: Ring, before: Ring) => void): void {
    this.#listeners.push(listener);
  }

  /** Promises a ballot for the ring after the current one, or accepts it; settles when that is durable. */
  async vote({ epoch, vote }: RingRequest & { readonly epoch?: number | undefined }) {
    let answer: ReplicaReply = refused('stale-ring');
    await this.#state.update((kept) => {
      const ring = this.#ringIn(kept);
      if (ring.epoch !== epoch) return kept;
      answer = refused('not-now');
      if (kept.votesFrom > epoch + 1) return kept;
      const { promised, accepted } = kept;
      const { ballot } = vote;
      const isWanted = vote.ring === undefined ? mayPromise : mayAccept;
      if (promised !== undefined && !isWanted(promised, ballot)) {
        answer = { outcome: 'outvoted', promised };
        return kept;
      }
      answer = { outcome: 'ring-promised', accepted };
      return { ...kept, promised: ballot, accepted: vote.ring === undefined ? accepted : vote };
    });
    return answer;
  }

  /** Whether this node lost its disk, and has not found out since what the ring is. */
  get isUncertain(): boolean {
    return this.#state.latest.votesFrom === Number.MAX_SAFE_INTEGER;
  }

  /** Whether this node has a vote on the next ring. */
  get hasVote(): boolean {
    return this.#state.latest.votesFrom <= this.#current.epoch + 1;
  }

  /** The current ring is known to be the newest. Settles when that is durable. */
  async confirm(): Promise<void> {
    const { epoch, owners } = this.#current;
    // With two voters both have to agree, so the other one knows whatever was decided.
    const isOpenVoteSafe = new Set(owners).size <= 2;
    const votesFrom = epoch + (isOpenVoteSafe ? 1 : 2);
    await this.#state.update((kept) => ({ ...kept, votesFrom }));
  }

  /** Settles when nothing is being written. */
  stop(): Promise<void> {
    return this.#state.stop();
  }

  #ringIn({ ring }: StoredRing): Ring {
    return ring ?? this.#first;
  }

  #follow(): void {
    const before = this.#current;
    const durable = this.#ringIn(this.#state.durable);
    if (durable.epoch <= before.epoch) return;
    this.#current = durable;
    for (const listener of this.#listeners) listener(durable, before);
  }
}

/** How the ring is kept on disk. Many nodes that own single tokens need the most room. */
export const ringFormat: StateFormat<StoredRing> = {
  slotBytes: 512 * 1024,
  encode: ({ ring, promised, accepted, votesFrom }) =>
    encodeText(
      JSON.stringify({
        ring: ring && formatRing(ring),
        promised: promised && formatVersion(promised),
        accepted: accepted?.ring && [formatVersion(accepted.ballot), formatRing(accepted.ring)],
        votesFrom,
      }),
    ),
  decode: (bytes) => {
    if (bytes.length === 0) return { state: noStoredRing };
    try {
      const { ring, promised, accepted, votesFrom } = JSON.parse(decodeText(bytes) ?? '');
      const [ballot, next] = accepted ?? [];
      const vote = accepted && { ballot: parseVersion(ballot), ring: parseRing(next) };
      const isWhole =
        (ring === undefined || parseRing(ring)) && (!vote || (vote.ballot && vote.ring));
      if (!isWhole) return undefined;
      const kept = { ring: ring && parseRing(ring), promised: promised && parseVersion(promised) };
      return { state: { ...kept, accepted: vote, votesFrom: Number(votesFrom) } };
    } catch {
      return undefined;
    }
  },
};
