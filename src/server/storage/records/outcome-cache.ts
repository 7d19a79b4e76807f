import { bytesToMapKey } from '../../../base/bytes.ts';
import { defaultCapacity } from '../../../base/capacity-limits.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import {
  compareVersions,
  formatVersion,
  laterClock,
  type Version,
} from '../../../model/version.ts';
import { madeAt, type VersionedValue } from '../../../model/versioned-value.ts';
import type { AttemptHistory, EarlierAttempt } from '../../protocol/paxos-messages.ts';

/**
 * Remembers the outcomes of recent conditional writes, so that a retry can learn whether an earlier
 * attempt took effect. The cache is in memory and bounded. An attempt that may have been evicted is
 * reported as `forgotten`, not as `never` seen.
 *
 * An attempt is a proposal whose outcome its coordinator does not know. Competing requests can propose the
 * same version of a key, so an entry lists one outcome per request ID. That ID and the write time (`madeAt`)
 * come from the record's `origin`, which only conditional writes have.
 */
export class OutcomeCache {
  readonly #recent: RecentMap<Outcome[]>;
  /** Attempts up to this clock may have been forgotten. */
  #horizon: bigint;

  /**
   * @param horizon an upper bound on the clocks of writes that previous runs accepted.
   * @param recentMax minimum number of versions retained before eviction.
   */
  constructor(horizon: bigint, recentMax = defaultCapacity.cachedOutcomesMax) {
    this.#horizon = horizon;
    this.#recent = new RecentMap(recentMax, (forgotten) => {
      for (const { madeAtClock } of forgotten) this.forget(madeAtClock);
    });
  }

  /** Declares the history of attempts up to this clock incomplete. */
  forget(clock: bigint): void {
    this.#horizon = laterClock(this.#horizon, clock);
  }

  /** Records that a write was accepted under a ballot. */
  noteAccepted(key: Uint8Array, record: VersionedValue, ballot: Version): void {
    this.#note(key, record, (outcome) => {
      outcome.firstBallot ??= ballot;
      if (compareVersions(outcome.firstBallot, ballot) !== 0) outcome.hasOtherBallots = true;
    });
  }

  /** Records that a write was chosen for its version. */
  noteChosen(key: Uint8Array, record: VersionedValue): void {
    this.#note(key, record, (outcome) => {
      outcome.isChosen = true;
      // Most entries are chosen, and need not retain a ballot.
      outcome.firstBallot = undefined;
    });
  }

  #note(key: Uint8Array, record: VersionedValue, change: (outcome: Outcome) => void): void {
    if (record.origin === undefined) return;
    const cacheKey = cacheKeyOf(key, record);
    let outcomes = this.#recent.get(cacheKey) ?? [];
    const { requestId } = record.origin;
    let outcome = outcomes.find((known) => known.requestId === requestId);
    if (outcome === undefined) {
      outcome = {
        requestId,
        madeAtClock: madeAt(record),
        firstBallot: undefined,
        hasOtherBallots: false,
        isChosen: false,
      };
      // `push` would reserve 16 more slots in each of these one-element arrays.
      outcomes = outcomes.concat(outcome);
    }
    change(outcome);
    this.#recent.set(cacheKey, outcomes);
  }

  /**
   * Reports this replica's knowledge of an earlier attempt. `other` means that a different request was
   * chosen for its version. `soleBallot` is set only if the replica certainly accepted it under no other.
   */
  historyOf(key: Uint8Array, { version, requestId, madeAt: at }: EarlierAttempt): AttemptHistory {
    const outcomes = this.#recent.get(cacheKeyOf(key, { version })) ?? [];
    const own = outcomes.find((outcome) => outcome.requestId === requestId);
    if (own?.isChosen) return { known: 'chosen' };
    if (outcomes.some(({ isChosen }) => isChosen)) return { known: 'other' };
    // An entry at or below the horizon may have been recreated after a restart or an eviction.
    const isComplete = at > this.#horizon;
    if (own === undefined) return { known: isComplete ? 'never' : 'forgotten' };
    if (!isComplete || own.hasOtherBallots) return { known: 'accepted' };
    return { known: 'accepted', soleBallot: own.firstBallot };
  }
}

interface Outcome {
  readonly requestId: string;
  readonly madeAtClock: bigint;
  /** The first ballot under which it was accepted. Irrelevant once it is chosen. */
  firstBallot: Version | undefined;
  hasOtherBallots: boolean;
  isChosen: boolean;
}

function cacheKeyOf(key: Uint8Array, { version }: Pick<VersionedValue, 'version'>): string {
  // `join` yields one flat string, whereas a concatenation retains all of its parts.
  return [formatVersion(version), bytesToMapKey(key)].join(' ');
}
