import { bytesToMapKey } from '../../../base/bytes.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import { formatVersion, laterClock } from '../../../model/version.ts';
import { madeAt, type VersionedValue } from '../../../model/versioned-value.ts';
import type { AttemptKnowledge, EarlierAttempt } from '../../protocol/paxos-messages.ts';

/**
 * Remembers the outcomes of recent conditional writes, so that a retry can learn whether an earlier
 * attempt took effect. The cache is in memory and bounded. An attempt that may have been evicted is
 * reported as `forgotten`, not as `never` seen.
 */
export class OutcomeCache {
  readonly #recent: RecentMap<Outcome[]>;
  /** Attempts up to this clock may have been forgotten. */
  #horizon: bigint;

  /**
   * @param horizon an upper bound on the clocks of writes that previous runs accepted.
   * @param recentMax minimum number of versions retained before eviction.
   */
  constructor(horizon: bigint, recentMax: number = recentMaxDefault) {
    this.#horizon = horizon;
    this.#recent = new RecentMap(recentMax, (forgotten) => {
      for (const { madeAtClock } of forgotten) this.forget(madeAtClock);
    });
  }

  /** Declares the history of attempts up to this clock incomplete. */
  forget(clock: bigint): void {
    this.#horizon = laterClock(this.#horizon, clock);
  }

  /** Records that a write was accepted from the node `proposer`. */
  noteAccepted(key: Uint8Array, record: VersionedValue, proposer: string): void {
    this.#note(key, record, (outcome) => {
      if (!outcome.proposers.includes(proposer))
        outcome.proposers = outcome.proposers.concat(proposer);
    });
  }

  /** Records that a write was chosen for its version. */
  noteChosen(key: Uint8Array, record: VersionedValue): void {
    this.#note(key, record, (outcome) => {
      outcome.isChosen = true;
    });
  }

  #note(key: Uint8Array, record: VersionedValue, change: (outcome: Outcome) => void): void {
    if (record.origin === undefined) return;
    const cacheKey = cacheKeyOf(key, record);
    let outcomes = this.#recent.get(cacheKey) ?? [];
    const { requestId } = record.origin;
    let outcome = outcomes.find((known) => known.requestId === requestId);
    if (outcome === undefined) {
      outcome = { requestId, madeAtClock: madeAt(record), proposers: [], isChosen: false };
      // `push` would reserve 16 more slots in each of these one-element arrays.
      outcomes = outcomes.concat(outcome);
    }
    change(outcome);
    this.#recent.set(cacheKey, outcomes);
  }

  /** Reports this replica's knowledge of an earlier attempt to the node `requester`. */
  knowledgeOf(
    key: Uint8Array,
    { version, requestId, madeAt: at }: EarlierAttempt,
    requester?: string,
  ): AttemptKnowledge {
    const outcomes = this.#recent.get(cacheKeyOf(key, { version })) ?? [];
    const known = outcomes.find((outcome) => outcome.requestId === requestId);
    if (known?.isChosen) return 'chosen';
    if (outcomes.some(({ isChosen }) => isChosen)) return 'other';
    if (known !== undefined) {
      return known.proposers.every((node) => node === requester)
        ? 'accepted-from-asker'
        : 'accepted';
    }
    return at <= this.#horizon ? 'forgotten' : 'never';
  }
}

interface Outcome {
  readonly requestId: string;
  readonly madeAtClock: bigint;
  /** The nodes from which it was accepted. */
  proposers: readonly string[];
  isChosen: boolean;
}

function cacheKeyOf(key: Uint8Array, { version }: Pick<VersionedValue, 'version'>): string {
  // `join` yields one flat string, whereas a concatenation retains all of its parts.
  return [formatVersion(version), bytesToMapKey(key)].join(' ');
}

/** About 10 MiB. */
const recentMaxDefault = 32 * 1024;
