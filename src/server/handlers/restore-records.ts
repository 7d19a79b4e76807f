/**
 * Imports records under their own versions. A batch is compared with the cluster before any of it is
 * written, so an edited record cannot attach a second value to an existing version.
 *
 * Replicas refuse versions below the GC threshold. Such a record is skipped if it may be from this
 * cluster, whose purged tombstones may have deleted it. Another cluster's record is **raised** instead:
 * stored under a version at the threshold, so that GC cannot make a restore incomplete.
 *
 * A snapshot restore discards the thresholds, and the time of the snapshots stands in for them. The
 * cluster has every write that was acknowledged before then, so if one of its older records belongs to a
 * key that now has none, the key was deleted. The record is then skipped, unless its `afterSnapshotMs`
 * shows that it still existed at that time. See SnapshotTime.
 */

import {
  type ImportEntriesResponse,
  ImportEntriesResponse_Outcome as Outcome,
} from '../../../generated/quorate/v1/cluster.ts';
import { bytesToMapKey, compareBytes, keyAfter } from '../../base/bytes.ts';
import { requestLifeMsMax } from '../../base/limits.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { reached } from '../../base/rare-paths.ts';
import { formatKey } from '../../config/key-spelling.ts';
import {
  clockToMs,
  formatVersion,
  isThresholdVersion,
  laterClock,
  thresholdVersion,
} from '../../model/version.ts';
import {
  type KeyedRecord,
  madeAt,
  thresholdTombstone,
  type VersionedValue,
} from '../../model/versioned-value.ts';
import { refusalDetails } from '../coordinator/quorum/write-core.ts';
import { type GcThresholds, noThresholds } from '../protocol/gc-thresholds.ts';
import { isTooFarAhead } from '../protocol/hybrid-clock.ts';
import {
  asPlainRecord,
  decideImport,
  type ImportDecision,
  withStorableVersion,
} from '../protocol/import-decision.ts';
import {
  type Batch,
  pendingOf,
  progressOf,
  quorumRequest,
  timeLeftMs,
  windowed,
  writeInBulk,
  writeRemaining,
} from './import-batch.ts';

/** The cluster that exported a record. Files from 0.3.0 and earlier do not name it. */
export type RecordSource = 'own' | 'foreign' | 'unknown';

interface ExportedRecord extends KeyedRecord {
  readonly source: RecordSource;
  /** The export began after this time; 0 if unknown. */
  readonly afterSnapshotMs: number;
}

interface RestoreBatch extends Batch {
  /** Starts the node name of the versions that this cluster raises. */
  readonly raisedPrefix: string;
}

interface PlannedRecord extends KeyedRecord {
  readonly decision: ImportDecision | 'ahead';
  /** The record in the form in which it is written. */
  readonly stored: VersionedValue;
  readonly isRaised: boolean;
}

const outcomesByDecision: Partial<Record<PlannedRecord['decision'], Outcome>> = {
  ahead: Outcome.AHEAD_OF_CLOCK,
  collected: Outcome.BELOW_FLOOR,
  superseded: Outcome.KEPT,
  present: Outcome.STORED,
};

const lowTokensWarning =
  'some records are newer than this cluster, so its fencing tokens may be lower than those of the exporting one; to raise them before admitting clients, run `quorate snapshot` on every node and start the snapshots with --restore (see "Promote a standby" in docs/operate/backup.md)';
const raisedWarning =
  "some records of the other cluster are older than this cluster's GC threshold and were stored under newer versions; if this cluster had deleted such a key before that threshold, the key exists again";

/** @param hasRepeats whether a key occurs more than once. */
export async function restoreRecords(
  batch: RestoreBatch,
  records: readonly ExportedRecord[],
  hasRepeats: boolean,
): Promise<ImportEntriesResponse> {
  const warnings = new Set<string>();
  const store = async (thresholds: GcThresholds): Promise<Outcome[]> => {
    const planned = await plan(batch, records, thresholds);
    rejectConflicts(
      hasRepeats ? planned : planned.filter(({ decision }) => decision === 'conflict'),
    );
    for (const { decision, isRaised, record } of planned) {
      if (decision !== 'write') continue;
      if (madeAt(record) > batch.ring.current.versionBaseline) warnings.add(lowTokensWarning);
      if (isRaised) warnings.add(raisedWarning);
    }
    return write(batch, planned);
  };
  const isRefused = (outcome: Outcome, index: number): boolean =>
    outcome === Outcome.BELOW_FLOOR && records[index]?.source === 'foreign';
  let outcomes = await store(noThresholds);
  // The first pass learns the threshold only from absent keys, so replicas may have refused others.
  while (outcomes.some(isRefused)) {
    if (batch.clock.monotonicMs() >= batch.deadlineMs) throw new QuorateError('WRITE_TIMEOUT');
    outcomes = await store(await batch.coordinator.readGcThresholds(timeLeftMs(batch) / 8));
  }
  return warnings.size === 0 ? { outcomes } : { outcomes, warning: [...warnings].join('\n') };
}

async function write(batch: Batch, planned: readonly PlannedRecord[]): Promise<Outcome[]> {
  const progress = progressOf(planned.map(({ decision }) => outcomesByDecision[decision]));
  const pending = pendingOf(
    planned.map(({ key, stored }) => ({ key, record: stored })),
    progress,
  );
  await writeInBulk(batch, pending, progress, (writer, part) => writer.store(part));
  return writeRemaining(batch, pending, progress, (keyed) => restore(batch, keyed));
}

/** @param known lower bounds on the GC thresholds, from before any key is read. */
async function plan(
  batch: RestoreBatch,
  records: readonly ExportedRecord[],
  known: GcThresholds,
): Promise<readonly PlannedRecord[]> {
  const thresholds = await thresholdsIfEmpty(batch, records);
  const { partitioner } = batch.ring.current;
  const timeMs = batch.hybridClock.timeAt(batch.clock.realtimeMs());
  const decide = (exported: ExportedRecord, current: VersionedValue | undefined): PlannedRecord => {
    const { key, record, source } = exported;
    // Such a version would block writes to the key until the clocks catch up.
    const isAhead = isTooFarAhead(laterClock(madeAt(record), record.version.clock), timeMs);
    const decision = isAhead ? 'ahead' : decideBySource(batch, exported, current);
    if (decision !== 'write') return { key, record, decision, stored: record, isRaised: false };
    const plain = asPlainRecord(record);
    const threshold = known.of(partitioner.tokenOf(key));
    const stored =
      source === 'foreign'
        ? withStorableVersion(plain, current?.version, threshold, batch.raisedPrefix)
        : plain;
    if (stored !== plain) reached('import: version is raised to the GC threshold');
    return { key, record, decision, stored, isRaised: stored !== plain };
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

function decideBySource(
  { raisedPrefix, snapshotTime }: RestoreBatch,
  { record, source, afterSnapshotMs }: ExportedRecord,
  current: VersionedValue | undefined,
): ImportDecision {
  if (source === 'foreign') {
    const decision = decideImport(record, current, raisedPrefix);
    return decision === 'collected' ? 'write' : decision;
  }
  // A write that began just before the snapshots may be missing from them. GC purges nothing so recent.
  const completeUntilMs = (snapshotTime?.ms ?? 0) - requestLifeMsMax;
  // A key without a record may report its GC threshold as its version.
  const isAbsent = current === undefined || isThresholdVersion(current.version);
  // An import can add an old record after the snapshots. A later export proves that it was not deleted.
  const existedAtMs = Math.max(clockToMs(madeAt(record)), afterSnapshotMs);
  const isPurged = source === 'own' && isAbsent && existedAtMs < completeUntilMs;
  return isPurged ? 'collected' : decideImport(record, current);
}

/**
 * Returns the GC thresholds if no replica has a record in the batch's key range, which saves reading
 * each key; otherwise, or if that is unknown, `undefined`. An export is sorted, so each batch of a
 * restore usually covers a range that is still empty.
 */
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
