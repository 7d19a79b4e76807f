/**
 * ImportEntries. A batch is compared with the cluster before any of it is written, so an edited
 * record cannot attach a second value to an existing version.
 *
 * Per-record object literals put their spread last, which is much faster on Node.js 20 (ADR 6).
 */

import {
  type ImportEntriesRequest,
  type ImportEntriesResponse,
  ImportEntriesResponse_Outcome as Outcome,
} from '../../../generated/quorate/v1/cluster.ts';
import { bytesToMapKey, compareBytes, keyAfter } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { Semaphore } from '../../base/semaphore.ts';
import type { CallContext, ReadRequest } from '../../model/request.ts';
import type { RingView } from '../../model/ring.ts';
import { formatVersion, laterClock, thresholdVersion } from '../../model/version.ts';
import {
  type KeyedRecord,
  madeAt,
  thresholdTombstone,
  type VersionedValue,
} from '../../model/versioned-value.ts';
import type { Clock } from '../../runtime/clock.ts';
import { entryFromWire } from '../../wire/entry-proto.ts';
import { formatKey } from '../config/key-spelling.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { aheadOfClocks, olderThanForgotten } from '../coordinator/quorum/write-operation.ts';
import type { GcThresholds } from '../protocol/gc-thresholds.ts';
import { type HybridClock, isTooFarAhead } from '../protocol/hybrid-clock.ts';
import { asPlainRecord, decideImport, type ImportDecision } from '../protocol/import-decision.ts';

export interface ImportComponents {
  readonly clock: Clock;
  readonly hybridClock: Pick<HybridClock, 'timeAt'>;
  readonly coordinator: Pick<Coordinator, 'get' | 'probeEmptyRange' | 'write' | 'writeIf'>;
  readonly ring: RingView;
}

interface Batch extends ImportComponents {
  readonly request: ImportEntriesRequest;
  readonly deadlineMs: number;
}

interface PlannedRecord extends KeyedRecord {
  readonly decision: ImportDecision | 'ahead';
}

/** Starting thousands of operations at once would block the event loop and delay heartbeats. */
const recordsInFlightMax = 256;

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
  if (request.asNew) {
    return collect(
      batch,
      windowed(records, (keyed) => writeAsNew(batch, keyed)),
    );
  }
  const planned = await plan(batch, records);
  rejectConflicts(planned);
  const { versionBaseline } = batch.ring.current;
  const isNewer = planned.some(
    ({ decision, record }) => decision === 'write' && madeAt(record) > versionBaseline,
  );
  const response = await collect(
    batch,
    windowed(planned, (record) => restore(batch, record)),
  );
  return isNewer ? { ...response, warning: lowTokensWarning } : response;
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
  const allDeadlineMs = batch.clock.monotonicMs() + timeLeftMs(batch) / 4;
  return Promise.all(
    windowed(records, async ({ key, record }): Promise<PlannedRecord> => {
      // Such a version would block writes to the key until the clocks catch up.
      const clock = laterClock(madeAt(record), record.version.clock);
      if (isTooFarAhead(clock, batch.hybridClock.timeAt(batch.clock.realtimeMs())))
        return { key, record, decision: 'ahead' };
      const current =
        thresholds === undefined
          ? await readCurrent(batch, key, allDeadlineMs)
          : thresholdTombstone(thresholdVersion(thresholds.of(partitioner.tokenOf(key))));
      return { key, record, decision: decideImport(record, current) };
    }),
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

async function restore(batch: Batch, { key, record, decision }: PlannedRecord): Promise<Outcome> {
  if (decision === 'ahead') return Outcome.AHEAD_OF_CLOCK;
  if (decision === 'collected') return Outcome.BELOW_FLOOR;
  if (decision === 'superseded') return Outcome.KEPT;
  if (decision === 'present') return Outcome.STORED;
  try {
    const { version, value } = asPlainRecord(record);
    const request = { version, value, ...quorumRequest(batch, key), isExplained: true };
    const { explanation } = await batch.coordinator.write(request);
    reached('import: record is stored');
    return explanation?.isSuperseded === true ? Outcome.KEPT : Outcome.STORED;
  } catch (error: unknown) {
    const { reason } = QuorateError.from(error).details;
    if (reason === olderThanForgotten) return Outcome.BELOW_FLOOR;
    if (reason === aheadOfClocks) return Outcome.AHEAD_OF_CLOCK;
    throw error;
  }
}

async function writeAsNew(batch: Batch, { key, record: { value } }: KeyedRecord): Promise<Outcome> {
  const { clock, coordinator } = batch;
  const { overwrite, dryRun } = batch.request;
  const { expireTimeMs = Number.POSITIVE_INFINITY } = value ?? {};
  if (value === undefined || expireTimeMs <= clock.realtimeMs()) return Outcome.GONE;
  const request = quorumRequest(batch, key);
  if (overwrite) {
    if (!dryRun) await coordinator.write({ value, ...request });
    return Outcome.STORED;
  }
  const change = { kind: 'write', condition: { kind: 'absent' }, value } as const;
  const isWritten = dryRun
    ? (await coordinator.get(request)).record?.value === undefined
    : (await coordinator.writeIf({ change, ...request })).isApplied;
  if (isWritten) reached('import: record is stored as new');
  return isWritten ? Outcome.STORED : Outcome.KEPT;
}

/** Waits for every write, so that an error can say whether any record may have been stored. */
async function collect(
  { request }: Batch,
  writes: readonly Promise<Outcome>[],
): Promise<ImportEntriesResponse> {
  const outcomes: Outcome[] = [];
  const errors: QuorateError[] = [];
  for (const result of await Promise.allSettled(writes)) {
    if (result.status === 'fulfilled') outcomes.push(result.value);
    else errors.push(QuorateError.from(result.reason));
  }
  const [first] = errors;
  if (first === undefined) return { outcomes };
  const mayHaveApplied =
    !(request.asNew && request.dryRun) &&
    (outcomes.includes(Outcome.STORED) || errors.some((error) => error.mayHaveApplied));
  throw new QuorateError(first.code, { ...first.details, mayHaveApplied }, first.message);
}

function quorumRequest(batch: Batch, key: Uint8Array): ReadRequest {
  return { key, level: 'QUORUM', isExplained: false, timeoutMs: timeLeftMs(batch) };
}

function timeLeftMs({ clock, deadlineMs }: Batch): number {
  return Math.max(1, deadlineMs - clock.monotonicMs());
}
