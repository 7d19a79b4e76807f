import type { Token } from '../../model/partitioner.ts';
import { compareVersions, haveSameRoot, laterClock } from '../../model/version.ts';
import { isAbsentBefore, madeAt, type VersionedValue } from '../../model/versioned-value.ts';
import type { Outcomes } from '../storage/records/outcomes.ts';
import type { RecordStore } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { isCorruptionError } from './replica-reads.ts';

/**
 * Whether the floors of a token allow a record to be stored. Below its seal a replica takes nothing
 * that it does not hold; while a round is under way, it notes what comes in below the next one.
 *
 * The version of a conditional write has the clock of the write that its chain began with, which may be
 * years old. So it counts as old only if it was made below the limit, or if this replica does not hold
 * its chain: then nobody could tell it from one that was forgotten.
 */
export interface AdmissionContext {
  readonly storage: RecordStore;
  readonly floors: GcThresholdStore;
  readonly outcomes: Outcomes;
  readonly reclaim: WatchedRounds;
}

/** The rounds under way that raise floors. */
export interface WatchedRounds {
  /** New writes to a token below this clock have to be reported; 0 if there is no such clock. */
  watchedBelow(token: Token): bigint;
  noteStored(token: Token, key: Uint8Array): void;
}

export class WriteAdmission {
  readonly #context: AdmissionContext;

  constructor(context: AdmissionContext) {
    this.#context = context;
  }

  /**
   * Whether a record may be stored, now.
   *
   * @param isTrusted whether it comes from a replica that has lost nothing below this one's seal.
   */
  admits(token: Token, key: Uint8Array, record: VersionedValue, isTrusted: boolean): boolean {
    const { floors, reclaim } = this.#context;
    const seal = floors.closedTimestampOf(token);
    const watched = reclaim.watchedBelow(token);
    const restsOn = record.origin?.restsOn;
    const isResting = restsOn !== undefined && restsOn < seal;
    if (record.version.clock >= laterClock(seal, watched) && !isResting) return true;
    const held = this.#held(token, key);
    // A record that this replica already has does no harm.
    if (held === undefined || isOlder(held, record)) {
      if (!isTrusted && isFrozen(record, held, seal)) return false;
      if (isFrozen(record, held, watched)) reclaim.noteStored(token, key);
    }
    return isTrusted || !isResting || this.#knew(key, record, held);
  }

  /** Whether a proposal could be stored. Nothing is noted, since it is not stored yet. */
  wouldAdmit(token: Token, key: Uint8Array, record: VersionedValue): boolean {
    const seal = this.#context.floors.closedTimestampOf(token);
    if (record.version.clock >= seal) return true;
    return !isFrozen(record, this.#held(token, key), seal);
  }

  /**
   * Whether a write that relied on an absence was here before a floor took the place of that absence.
   * If it reached nobody then, it must never count as done: a replica that holds something newer would
   * otherwise pass for one that has seen it overwritten.
   */
  #knew(key: Uint8Array, record: VersionedValue, held: VersionedValue | undefined): boolean {
    const { version, origin } = record;
    const isOfChain = held !== undefined && haveSameRoot(held.version, version);
    if (isOfChain && !isOlder(held, record)) return true;
    return (
      origin !== undefined &&
      this.#context.outcomes.knowledgeOf(key, { ...origin, version }) === 'chosen'
    );
  }

  /** The record of a key, unless it is gone or damaged. */
  #held(token: Token, key: Uint8Array): VersionedValue | undefined {
    const { floors, storage } = this.#context;
    try {
      const record = storage.get(key);
      const isGone = record !== undefined && isAbsentBefore(record, floors.gcThresholdOf(token));
      return isGone ? undefined : record;
    } catch (error: unknown) {
      if (!isCorruptionError(error)) throw error;
      return undefined;
    }
  }
}

/** Whether a record belongs to what must not change below a clock. */
function isFrozen(
  record: VersionedValue,
  held: VersionedValue | undefined,
  clock: bigint,
): boolean {
  if (madeAt(record) < clock) return true;
  if (record.version.clock >= clock) return false;
  const isOfChain = held !== undefined && haveSameRoot(held.version, record.version);
  return !isOfChain || isAbsentBefore(held, clock);
}

function isOlder(left: VersionedValue, right: VersionedValue): boolean {
  return compareVersions(left.version, right.version) < 0;
}
