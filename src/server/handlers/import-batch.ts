/** Writes the records of one import request, in bulk where possible, and tracks their outcomes. */

import {
  type ImportEntriesRequest,
  ImportEntriesResponse_Outcome as Outcome,
} from '../../../generated/quorate/v1/cluster.ts';
import type { Execution } from '../../base/execution.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { Semaphore } from '../../base/semaphore.ts';
import type { ReadRequest } from '../../model/request.ts';
import type { RingView } from '../../model/ring.ts';
import { type KeyedRecord, recordBytes } from '../../model/versioned-value.ts';
import type { Clock } from '../../runtime/clock.ts';
import { firstMessageOf } from '../../wire/codecs/entry-proto.ts';
import type { BatchResult, BatchWriter, SentProposal } from '../coordinator/batch/batch-writer.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import type { HybridClock } from '../protocol/hybrid-clock.ts';
import type { SnapshotTime } from '../storage/state/snapshot-time.ts';

export interface ImportComponents {
  readonly clock: Clock;
  readonly hybridClock: Pick<HybridClock, 'timeAt'>;
  readonly coordinator: Pick<
    Coordinator,
    'get' | 'probeEmptyRange' | 'readGcThresholds' | 'write' | 'writeBatch' | 'writeIf'
  >;
  readonly ring: RingView;
  readonly snapshotTime?: Pick<SnapshotTime, 'ms'>;
}

export interface Batch extends ImportComponents {
  readonly request: ImportEntriesRequest;
  readonly deadlineMs: number;
  readonly execution: Execution;
}

/** The progress of a batch. */
interface Progress {
  /** By position; unset until a record is done. */
  readonly outcomes: (Outcome | undefined)[];
  /** By position, the proposal of a bulk write that may have created the key. */
  readonly proposed: (SentProposal | undefined)[];
}

/** A record that is to be written, with its position in the batch. */
interface Pending extends KeyedRecord {
  readonly index: number;
}

/** Starting thousands of operations at once would block the event loop and delay heartbeats. */
const recordsInFlightMax = 256;
const bulkRecordsMax = 1_024;

export function progressOf(outcomes: (Outcome | undefined)[]): Progress {
  return { outcomes, proposed: [] };
}

export function pendingOf(
  records: readonly KeyedRecord[],
  { outcomes }: Progress,
): readonly Pending[] {
  const pending: Pending[] = [];
  for (const [index, { key, record }] of records.entries()) {
    if (outcomes[index] === undefined) pending.push({ index, key, record });
  }
  return pending;
}

/**
 * Writes records in parts, for up to a third of the remaining time, and marks those that were stored in
 * `progress`. The others keep no outcome, although some replicas may have them, so the caller must
 * follow with {@link writeRemaining}.
 */
export async function writeInBulk(
  batch: Batch,
  pending: readonly Pending[],
  progress: Progress,
  write: (writer: BatchWriter, part: readonly Pending[]) => Promise<BatchResult>,
): Promise<void> {
  // Most of the time must remain for the records that are written one by one.
  const endMs = batch.clock.monotonicMs() + timeLeftMs(batch) / 3;
  for (let start = 0; start < pending.length && batch.clock.monotonicMs() < endMs;) {
    const part = firstMessageOf(pending.slice(start, start + bulkRecordsMax));
    start += part.length;
    const bytes = part.reduce((sum, { key, record }) => sum + recordBytes(key, record), 0);
    const limits = { bytes, timeoutMs: endMs - batch.clock.monotonicMs() };
    const result = await batch.execution.run(
      () => batch.coordinator.writeBatch(limits, (writer) => write(writer, part)),
      ({ mayHaveApplied }) => mayHaveApplied,
    );
    if (result.isStored.length > 0) reached('import: batch is stored');
    for (const [position, { index }] of part.entries()) {
      if (result.isStored[position]) progress.outcomes[index] = Outcome.STORED;
      else progress.proposed[index] = result.proposed?.[position];
    }
  }
}

/** Runs a task for each record, a window at a time. After a failure, no further task starts. */
export function windowed<Item, Result>(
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

/** Writes the records that have no outcome yet, one by one. */
export async function writeRemaining(
  { execution }: Batch,
  pending: readonly Pending[],
  progress: Progress,
  write: (keyed: Pending) => Promise<Outcome>,
): Promise<Outcome[]> {
  const { outcomes } = progress;
  const remaining = pending.filter(({ index }) => outcomes[index] === undefined);
  const writes = windowed(remaining, async (keyed) => {
    outcomes[keyed.index] = await execution.run(() => write(keyed), mayBeStored);
  });
  await Promise.all(writes);
  return outcomes.map((outcome) => outcome ?? Outcome.UNSPECIFIED);
}

/** Some replicas may have stored a record that others refused. */
function mayBeStored(outcome: Outcome): boolean {
  return outcome !== Outcome.KEPT;
}

export function quorumRequest(batch: Batch, key: Uint8Array): ReadRequest {
  return { key, level: 'QUORUM', isExplained: false, timeoutMs: timeLeftMs(batch) };
}

export function timeLeftMs({ clock, deadlineMs }: Batch): number {
  return Math.max(1, deadlineMs - clock.monotonicMs());
}
