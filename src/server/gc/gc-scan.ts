import { keyAfter } from '../../base/bytes.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import type { Token } from '../../model/partitioner.ts';
import { isLasting } from '../../model/record-layout.ts';
import { TokenSet } from '../../model/token-set.ts';
import {
  isAbsentBefore,
  type KeyedRecord,
  type VersionedValue,
} from '../../model/versioned-value.ts';
import { readClock } from '../../runtime/clock.ts';
import type { Pause } from '../process/pause.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { KeyedVersion } from '../protocol/data-messages.ts';
import { clockDriftMsMax } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { RecordStore } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { shortLivedAgeMs, thresholdClock } from './gc-participant.ts';

/**
 * A walk through all records that removes those that are gone, drops the values of those that have
 * expired, and finds those that could go.
 *
 * A value may be dropped once no request can show it any more: on any node whose clock agrees with this
 * one it has expired, and whoever asked before that has ended. What is left of the record still takes part
 * in everything. So replicas need not drop a value at the same time, and nobody can tell whether they did.
 */
export interface GcScanContext extends NodeContext {
  readonly clockMonitor: ClockMonitor;
  readonly floors: GcThresholdStore;
  readonly storage: RecordStore;
  readonly tombstoneAgeMs: number;
}

export interface GcScanResult {
  readonly removed: number;
  /** How many values were dropped. */
  readonly dropped: number;
  /** The tokens of tombstones that could go if the floor were higher. */
  readonly due: TokenSet;
  /** Those of short-lived data, which goes sooner. */
  readonly dueSoon: TokenSet;
}

const sliceRecords = 256;
const sliceBytesMax = 256 * 1024;
const skimmedAtOnce = 2_048;
/** Clients' requests come first: it rests this many times as long as it works. */
const restPerWork = 9;
/** Dropping less is not worth a write. */
const droppedBytesMin = 64;

/**
 * Walks through everything; ends early if the pause is ended.
 *
 * @throws StorageError when the disk does not take a removal.
 */
export async function gcScan(context: GcScanContext, pause: Pause): Promise<GcScanResult> {
  const { clock, storage } = context;
  const due = new DueTokens(context);
  let removed = 0;
  let dropped = 0;
  for (let start: Uint8Array | undefined = new Uint8Array(); start && !pause.isEnded; ) {
    const beganMs = clock.monotonicMs();
    const { next, isReached } = skipLasting(storage, start);
    const limits = { limit: sliceRecords, bytesMax: sliceBytesMax };
    const slice = isReached && next ? storage.range({ start: next, ...limits }) : [];
    const last = slice.at(-1)?.key;
    const { gone, expired } = sort(context, slice, due);
    const tookMs = clock.monotonicMs() - beganMs;
    await Promise.all([storage.remove(gone), storage.dropValues(expired)]);
    removed += gone.length;
    dropped += expired.length;
    start = isReached ? last && keyAfter(last) : next;
    await pause.rest(Math.max(1, restPerWork * tookMs));
  }
  return { removed, dropped, due: TokenSet.of(due.all), dueSoon: TokenSet.of(due.soon) };
}

/**
 * Passes records whose values never expire, which most are: nothing here is about them, and to read them
 * would cost ten times as much.
 *
 * @returns where to go on, if anywhere, and whether a record of another kind is there.
 */
function skipLasting(storage: Pick<RecordStore, 'skim'>, start: Uint8Array) {
  let next: Uint8Array | undefined;
  let isReached = false;
  let passed = 0;
  storage.skim({ start, end: undefined }, (key, record) => {
    isReached = !isLasting(record);
    if (!isReached && ++passed < skimmedAtOnce) return true;
    next = isReached ? Uint8Array.from(key) : keyAfter(key);
    return false;
  });
  return { next, isReached };
}

/** Finds the records that are gone, and those whose values can be dropped. */
function sort(context: GcScanContext, slice: readonly KeyedRecord[], due: DueTokens) {
  const { floors, ring } = context;
  const droppedUntilMs = droppedUntil(context);
  const gone: KeyedVersion[] = [];
  const expired: KeyedVersion[] = [];
  for (const { key, record } of slice) {
    const { version } = record;
    const token = ring.current.partitioner.tokenOf(key);
    if (isAbsentBefore(record, floors.gcThresholdOf(token))) gone.push({ key, version });
    else {
      due.add(token, record);
      if (isWorthDropping(record, droppedUntilMs)) expired.push({ key, version });
    }
  }
  return { gone, expired };
}

/** The tokens whose floors could be raised. */
class DueTokens {
  readonly all = new Set<Token>();
  readonly soon = new Set<Token>();
  readonly #floor: bigint;
  readonly #floorSoon: bigint;

  constructor({ clock, tombstoneAgeMs }: GcScanContext) {
    const nowMs = clock.realtimeMs();
    this.#floor = thresholdClock(nowMs, tombstoneAgeMs);
    // What is only half as old goes with it, so that there are fewer rounds.
    this.#floorSoon = thresholdClock(nowMs, 2 * shortLivedAgeMs(tombstoneAgeMs));
  }

  add(token: Token, record: VersionedValue): void {
    if (isAbsentBefore(record, this.#floor)) this.all.add(token);
    if (isShortLived(record) && isAbsentBefore(record, this.#floorSoon)) this.soon.add(token);
  }
}

/** Whether a record has a time of expiry, or is what a conditional delete left: a lock that was let go. */
function isShortLived({ value, origin }: VersionedValue): boolean {
  return value === undefined ? origin !== undefined : value.expireTimeMs !== undefined;
}

/** Values that expired before this time can be dropped; none if this node's clock may be wrong. */
function droppedUntil({ clock, clockMonitor }: GcScanContext): number {
  const now = readClock(clock);
  if (!clockMonitor.mayJudgeTimes(now)) return Number.NEGATIVE_INFINITY;
  return (
    now.realtimeMs - clockMonitor.forwardSteps(now).totalMs - requestLifeMsMax - clockDriftMsMax
  );
}

function isWorthDropping({ value }: VersionedValue, untilMs: number): boolean {
  const { bytes, expireTimeMs = Number.POSITIVE_INFINITY } = value ?? {};
  return bytes !== undefined && bytes.length >= droppedBytesMin && expireTimeMs < untilMs;
}
