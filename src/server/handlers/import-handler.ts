/**
 * ImportEntries. A batch is compared with the cluster before any of it is written, so an edited
 * record cannot attach a second value to an existing version. `BatchWriter` then stores most records
 * in bulk, and the others are written one by one.
 *
 * Per-record object literals put their spread last, which is much faster on Node.js 20 (ADR 6).
 */

import {
  type ImportEntriesRequest,
  type ImportEntriesResponse,
  ImportEntriesResponse_Outcome as Outcome,
} from '../../../generated/quorate/v1/cluster.ts';
import { assert } from '../../base/assert.ts';
import { bytesToMapKey, compareBytes, keyAfter } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { Semaphore } from '../../base/semaphore.ts';
import type { CallContext, ReadRequest } from '../../model/request.ts';
import type { RingView } from '../../model/ring.ts';
import {
  formatVersion,
  isThresholdVersion,
  laterClock,
  thresholdVersion,
} from '../../model/version.ts';
import {
  type KeyedRecord,
  madeAt,
  recordBytes,
  thresholdTombstone,
  type VersionedValue,
} from '../../model/versioned-value.ts';
import type { Clock } from '../../runtime/clock.ts';
import { entryFromWire, firstMessageOf } from '../../wire/entry-proto.ts';
import { formatKey } from '../config/key-spelling.ts';
import type {
  BatchResult,
  BatchWriter,
  NewValue,
  SentProposal,
} from '../coordinator/batch/batch-writer.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { refusalDetails } from '../coordinator/quorum/write-core.ts';
import type { GcThresholds } from '../protocol/gc-thresholds.ts';
import { type HybridClock, isTooFarAhead } from '../protocol/hybrid-clock.ts';
import { asPlainRecord, decideImport, type ImportDecision } from '../protocol/import-decision.ts';

export interface ImportComponents {
  readonly clock: Clock;
  readonly hybridClock: Pick<HybridClock, 'timeAt'>;
  readonly coordinator: Pick<
    Coordinator,
    'get' | 'probeEmptyRange' | 'write' | 'writeBatch' | 'writeIf'
  >;
  readonly ring: RingView;
}

interface Batch extends ImportComponents {
  readonly request: ImportEntriesRequest;
  readonly deadlineMs: number;
}

interface PlannedRecord extends KeyedRecord {
  readonly decision: ImportDecision | 'ahead';
}

/** The progress of a batch. */
interface Progress {
  /** By position; unset until a record is done. */
  readonly outcomes: (Outcome | undefined)[];
  /** By position, the proposal of a bulk write that may have created the key. */
  readonly proposed: (SentProposal | undefined)[];
  mayHaveApplied: boolean;
}

/** A record that is to be written, with its position in the batch. */
interface Pending extends KeyedRecord {
  readonly index: number;
}

/** Starting thousands of operations at once would block the event loop and delay heartbeats. */
const recordsInFlightMax = 256;
const bulkRecordsMax = 1_024;

const lowTokensWarning =
  'some records are newer than this cluster, so its fencing tokens may be lower than those of the exporting one; to restore a backup, create the new cluster, and any ZooKeeper root, after stopping the old one';

/** Stores records under their own versions, or their values as new writes. */
export async function importEntries(
  components: ImportComponents,
  request: ImportEntriesRequest,
  { timeoutMs }: CallContext,
): Promise<ImportEntriesResponse> {
  const batch = { request, deadlineMs: components.clock.monotonicMs() + timeoutMs, ...components };
  const records = request.entries.map(entryFromWire);
  const hasRepeats = new Set(records.map(({ key }) => bytesToMapKey(key))).size < records.length;
  if (request.asNew) return { outcomes: await importAsNew(batch, records, hasRepeats) };
  const planned = await plan(batch, records);
  rejectConflicts(hasRepeats ? planned : planned.filter(({ decision }) => decision === 'conflict'));
  const { versionBaseline } = batch.ring.current;
  const isNewer = planned.some(
    ({ decision, record }) => decision === 'write' && madeAt(record) > versionBaseline,
  );
  const progress = progressOf(planned.map(({ decision }) => outcomesByDecision[decision]));
  const pending = pendingOf(planned, progress, asPlainRecord);
  await writeInBulk(batch, pending, progress, (writer, part) => writer.store(part));
  const outcomes = await writeRemaining(pending, progress, (keyed) => restore(batch, keyed));
  return isNewer ? { outcomes, warning: lowTokensWarning } : { outcomes };
}

const outcomesByDecision: Partial<Record<PlannedRecord['decision'], Outcome>> = {
  ahead: Outcome.AHEAD_OF_CLOCK,
  collected: Outcome.BELOW_FLOOR,
  superseded: Outcome.KEPT,
  present: Outcome.STORED,
};

async function importAsNew(
  batch: Batch,
  records: readonly KeyedRecord[],
  hasRepeats: boolean,
): Promise<Outcome[]> {
  const nowMs = batch.clock.realtimeMs();
  const isGone = ({ record: { value } }: KeyedRecord): boolean =>
    value === undefined || (value.expireTimeMs ?? Number.POSITIVE_INFINITY) <= nowMs;
  if (batch.request.dryRun) {
    const outcomeOf = async (keyed: KeyedRecord) =>
      isGone(keyed) ? Outcome.GONE : predict(batch, keyed);
    return Promise.all(windowed(records, outcomeOf));
  }
  const progress = progressOf(records.map((keyed) => (isGone(keyed) ? Outcome.GONE : undefined)));
  const pending = pendingOf(records, progress, (record) => record);
  // An overwrite that followed a partly successful create could apply its value twice.
  if (!hasRepeats && !batch.request.overwrite) {
    await writeInBulk(batch, pending, progress, (writer, part) =>
      writer.create(part.map(newValueOf)),
    );
  }
  return writeRemaining(pending, progress, (keyed) => {
    const proposal = progress.proposed[keyed.index];
    const created = newValueOf(keyed);
    return proposal ? completeCreate(batch, created, proposal) : writeAsNew(batch, created);
  });
}

function progressOf(outcomes: (Outcome | undefined)[]): Progress {
  return { outcomes, proposed: [], mayHaveApplied: false };
}

function pendingOf(
  records: readonly KeyedRecord[],
  { outcomes }: Progress,
  toStored: (record: VersionedValue) => VersionedValue,
): readonly Pending[] {
  const pending: Pending[] = [];
  for (const [index, { key, record }] of records.entries()) {
    if (outcomes[index] === undefined) pending.push({ index, key, record: toStored(record) });
  }
  return pending;
}

function newValueOf({ key, record: { value } }: KeyedRecord): NewValue {
  assert(value !== undefined, 'a tombstone is not written as a new value');
  return { key, value };
}

async function writeInBulk(
  batch: Batch,
  pending: readonly Pending[],
  progress: Progress,
  write: (writer: BatchWriter, part: readonly Pending[]) => Promise<BatchResult>,
): Promise<void> {
  // Most of the time must remain for the records that are written one by one.
  const endMs = batch.clock.monotonicMs() + timeLeftMs(batch) / 3;
  for (let start = 0; start < pending.length && batch.clock.monotonicMs() < endMs; ) {
    const part = firstMessageOf(pending.slice(start, start + bulkRecordsMax));
    start += part.length;
    const bytes = part.reduce((sum, { key, record }) => sum + recordBytes(key, record), 0);
    const limits = { bytes, timeoutMs: endMs - batch.clock.monotonicMs() };
    const result = await batch.coordinator.writeBatch(limits, (writer) => write(writer, part));
    progress.mayHaveApplied ||= result.mayHaveApplied;
    if (result.isStored.length > 0) reached('import: batch is stored');
    for (const [position, { index }] of part.entries()) {
      if (result.isStored[position]) progress.outcomes[index] = Outcome.STORED;
      else progress.proposed[index] = result.proposed?.[position];
    }
  }
}

/** Runs a task for each record, a window at a time. After a failure, no further task starts. */
function windowed<Item, Result>(
  records: readonly Item[],
  task: (record: Item) => Promise<Result>,
): readonly Promise<Result>[] {
  const window = new Semaphore(recordsInFlightMax);
  let failure: QuorateError | undefined;
  const run = async (record: Item): Promise<Result> => {
    if (failure !== undefined) throw failure;
    try {
      return await task(record);
    } catch (error: unknown) {
      failure ??= QuorateError.from(error);
      throw error;
    }
  };
  return records.map((record) => window.run(() => run(record)));
}

async function plan(
  batch: Batch,
  records: readonly KeyedRecord[],
): Promise<readonly PlannedRecord[]> {
  const thresholds = await thresholdsIfEmpty(batch, records);
  const { partitioner } = batch.ring.current;
  const timeMs = batch.hybridClock.timeAt(batch.clock.realtimeMs());
  const decide = (
    { key, record }: KeyedRecord,
    current: VersionedValue | undefined,
  ): PlannedRecord => {
    // Such a version would block writes to the key until the clocks catch up.
    const isAhead = isTooFarAhead(laterClock(madeAt(record), record.version.clock), timeMs);
    return { key, record, decision: isAhead ? 'ahead' : decideImport(record, current) };
  };
  if (thresholds !== undefined) {
    const absenceOf = (key: Uint8Array) =>
      thresholdTombstone(thresholdVersion(thresholds.of(partitioner.tokenOf(key))));
    return records.map((keyed) => decide(keyed, absenceOf(keyed.key)));
  }
  const allDeadlineMs = batch.clock.monotonicMs() + timeLeftMs(batch) / 4;
  return Promise.all(
    windowed(records, async (keyed) =>
      decide(keyed, await readCurrent(batch, keyed.key, allDeadlineMs)),
    ),
  );
}

/** An export is sorted, so each batch of a restore usually covers a range that is still empty. */
async function thresholdsIfEmpty(
  batch: Batch,
  records: readonly KeyedRecord[],
): Promise<GcThresholds | undefined> {
  const keys = records.map(({ key }) => key).sort(compareBytes);
  const [start, last] = [keys[0], keys.at(-1)];
  if (start === undefined || last === undefined) return undefined;
  // Most of the time must remain for reading and writing single keys.
  return batch.coordinator.probeEmptyRange({ start, end: keyAfter(last) }, timeLeftMs(batch) / 8);
}

/** Reads at ALL when possible, because a version may exist on a single replica. */
async function readCurrent(
  batch: Batch,
  key: Uint8Array,
  allDeadlineMs: number,
): Promise<VersionedValue | undefined> {
  const timeoutMs = Math.max(1, allDeadlineMs - batch.clock.monotonicMs());
  const { record } = await batch.coordinator
    .get({ key, isRaw: true, level: 'ALL', isExplained: false, timeoutMs })
    .catch(() => batch.coordinator.get({ isRaw: true, ...quorumRequest(batch, key) }));
  return record;
}

function rejectConflicts(planned: readonly PlannedRecord[]): void {
  const seen = new Map<string, VersionedValue>();
  for (const { key, record, decision } of planned) {
    const version = formatVersion(record.version);
    const id = `${version} ${bytesToMapKey(key)}`;
    if (decision === 'conflict' || decideImport(record, seen.get(id)) === 'conflict') {
      const message = `version ${version} of ${formatKey(key)} already has a different value (import edited records with --as-new --overwrite)`;
      throw QuorateError.invalid('version', message, 'INVALID_VALUE');
    }
    seen.set(id, record);
  }
}

async function restore(batch: Batch, { key, record }: KeyedRecord): Promise<Outcome> {
  try {
    const { version, value } = record;
    const request = { version, value, ...quorumRequest(batch, key), isExplained: true };
    const { explanation } = await batch.coordinator.write(request);
    reached('import: record is stored');
    return explanation?.isSuperseded === true ? Outcome.KEPT : Outcome.STORED;
  } catch (error: unknown) {
    const { reason } = QuorateError.from(error).details;
    if (reason === refusalDetails['below-gc-threshold']) return Outcome.BELOW_FLOOR;
    if (reason === refusalDetails['clock-ahead']) return Outcome.AHEAD_OF_CLOCK;
    throw error;
  }
}

/** The outcome that a new write would have. */
async function predict(batch: Batch, { key }: KeyedRecord): Promise<Outcome> {
  if (batch.request.overwrite) return Outcome.STORED;
  const { record } = await batch.coordinator.get(quorumRequest(batch, key));
  return record?.value === undefined ? Outcome.STORED : Outcome.KEPT;
}

async function writeAsNew(batch: Batch, { key, value }: NewValue): Promise<Outcome> {
  const request = quorumRequest(batch, key);
  if (batch.request.overwrite) {
    await batch.coordinator.write({ value, ...request });
    return Outcome.STORED;
  }
  const change = { kind: 'write', condition: { kind: 'absent' }, value } as const;
  const result = await batch.coordinator.writeIf({ change, ...request });
  if (result.isApplied) reached('import: record is stored as new');
  return result.isApplied ? Outcome.STORED : Outcome.KEPT;
}

/**
 * Creates a key for which a bulk write has sent a proposal. A client may already have read and
 * deleted that value, so the write requires that the key still has no record, not even a tombstone.
 */
async function completeCreate(
  batch: Batch,
  { key, value }: NewValue,
  { requestId, threshold }: SentProposal,
): Promise<Outcome> {
  const condition = { kind: 'older', than: threshold + 1n } as const;
  const change = { kind: 'write', condition, value } as const;
  const result = await batch.coordinator.writeIf({ change, ...quorumRequest(batch, key) });
  if (result.isApplied) return Outcome.STORED;
  const { version, origin } = result.current.record ?? {};
  // A GC round has raised the threshold. Tombstones outlive a request, so none was purged.
  if (version !== undefined && isThresholdVersion(version))
    return completeCreate(batch, { key, value }, { requestId, threshold: version.clock });
  return origin?.requestId === requestId ? Outcome.STORED : Outcome.KEPT;
}

/** Waits for every write, so that an error can say whether any record may have been stored. */
async function writeRemaining(
  pending: readonly Pending[],
  progress: Progress,
  write: (keyed: Pending) => Promise<Outcome>,
): Promise<Outcome[]> {
  const { outcomes } = progress;
  const remaining = pending.filter(({ index }) => outcomes[index] === undefined);
  const writes = windowed(remaining, async (keyed) => {
    outcomes[keyed.index] = await write(keyed);
  });
  const errors = (await Promise.allSettled(writes)).flatMap((result) =>
    result.status === 'rejected' ? QuorateError.from(result.reason) : [],
  );
  const [first] = errors;
  if (first === undefined) return outcomes.map((outcome) => outcome ?? Outcome.UNSPECIFIED);
  const mayHaveApplied =
    progress.mayHaveApplied ||
    outcomes.includes(Outcome.STORED) ||
    errors.some((error) => error.mayHaveApplied);
  throw new QuorateError(first.code, { ...first.details, mayHaveApplied }, first.message);
}

function quorumRequest(batch: Batch, key: Uint8Array): ReadRequest {
  return { key, level: 'QUORUM', isExplained: false, timeoutMs: timeLeftMs(batch) };
}

function timeLeftMs({ clock, deadlineMs }: Batch): number {
  return Math.max(1, deadlineMs - clock.monotonicMs());
}
