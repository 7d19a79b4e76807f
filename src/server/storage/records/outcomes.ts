import { bytesToMapKey } from '../../../base/bytes.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import { formatVersion, laterClock } from '../../../model/version.ts';
import { madeAt, type VersionedValue } from '../../../model/versioned-value.ts';
import type { EarlierTry, TryKnowledge } from '../../protocol/paxos-messages.ts';

/**
 * What became of the latest conditional writes here, for clients that repeat one whose outcome they
 * could not learn. It is kept in memory, and for a limited number of writes. Of requests that are older
 * than what was forgotten it says so, and never that they were not here.
 */
export class Outcomes {
  readonly #recent: RecentMap<Outcome[]>;
  /** Requests that were made until then may have been forgotten. */
  #horizon: bigint;

  /**
   * @param horizon a clock that nothing accepted by a former run of the process is newer than.
   * @param recentMax how many versions are remembered at least.
   */
  constructor(horizon: bigint, recentMax: number = recentMaxDefault) {
    this.#horizon = horizon;
    this.#recent = new RecentMap(recentMax, (forgotten) => {
      for (const { madeAtClock } of forgotten) this.forget(madeAtClock);
    });
  }

  /** Requests made until this clock may have been here, and nobody knows. */
  forget(clock: bigint): void {
    this.#horizon = laterClock(this.#horizon, clock);
  }

  /** Notes that a conditional write was accepted under a ballot of some node. */
  noteAccepted(key: Uint8Array, record: VersionedValue, proposer: string): void {
    this.#note(key, record, (outcome) => {
      if (!outcome.proposers.includes(proposer)) outcome.proposers.push(proposer);
    });
  }

  /** Notes that a conditional write was chosen for its version. */
  noteChosen(key: Uint8Array, record: VersionedValue): void {
    this.#note(key, record, (outcome) => {
      outcome.isChosen = true;
    });
  }

  #note(key: Uint8Array, record: VersionedValue, change: (outcome: Outcome) => void): void {
    if (record.origin === undefined) return;
    const name = nameOf(key, record);
    const outcomes = this.#recent.get(name) ?? [];
    const { requestId } = record.origin;
    let outcome = outcomes.find((known) => known.requestId === requestId);
    if (outcome === undefined) {
      outcome = { requestId, madeAtClock: madeAt(record), proposers: [], isChosen: false };
      outcomes.push(outcome);
    }
    change(outcome);
    this.#recent.set(name, outcomes);
  }

  /** What is known of an earlier try. @param asker the node that wants to know. */
  knowledgeOf(
    key: Uint8Array,
    { version, requestId, madeAt: at }: EarlierTry,
    asker?: string,
  ): TryKnowledge {
    const outcomes = this.#recent.get(nameOf(key, { version })) ?? [];
    const known = outcomes.find((outcome) => outcome.requestId === requestId);
    if (known?.isChosen) return 'chosen';
    if (outcomes.some(({ isChosen }) => isChosen)) return 'other';
    if (known !== undefined) {
      return known.proposers.every((node) => node === asker) ? 'accepted-from-asker' : 'accepted';
    }
    return at <= this.#horizon ? 'forgotten' : 'never';
  }
}

interface Outcome {
  readonly requestId: string;
  readonly madeAtClock: bigint;
  /** The nodes under whose ballots it was accepted. */
  readonly proposers: string[];
  isChosen: boolean;
}

function nameOf(key: Uint8Array, { version }: Pick<VersionedValue, 'version'>): string {
  return `${formatVersion(version)} ${bytesToMapKey(key)}`;
}

/** Some 10 MiB. */
const recentMaxDefault = 32 * 1024;
