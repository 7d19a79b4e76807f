import { existsSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { keyAfter } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { everything } from '../../../model/key-range.ts';
import { tokenCount } from '../../../model/partitioner.ts';
import { Ring } from '../../../model/ring.ts';
import { TokenSet } from '../../../model/token-set.ts';
import { madeAt, type VersionedValue } from '../../../model/versioned-value.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { drawId, type Random } from '../../../runtime/random.ts';
import { lineageOf } from '../../protocol/cluster-lineage.ts';
import { decodeHint, encodeHint } from '../records/hint-row.ts';
import { decodeRecord, encodeRecord } from '../records/record-format.ts';
import { DiskStateFile, type StateFormat } from '../state/disk-state-file.ts';
import { thresholdsKey } from '../state/gc-threshold-store.ts';
import { type NodeState, nodeStateFormat, noProvenance } from '../state/node-state.ts';
import { RestoreMarker } from '../state/restore-marker.ts';
import { noStoredRing, ringFormat } from '../state/stored-ring.ts';
import { checkpointChanges } from '../tables/journaled-tables.ts';
import { LmdbTables } from '../tables/lmdb-tables.ts';
import { metaChanges } from '../tables/meta-rows.ts';
import type { Entry, TableChange, TableName, Tables } from '../tables/tables.ts';
import { type DirectoryIdentity, encodeIdentity, metaKeys } from './directory-identity.ts';
import {
  dataFileName,
  flushFolder,
  makeFolder,
  partFileName,
  ringFileName,
  stateFileName,
} from './files.ts';
import { createJournal } from './journaled-data.ts';
import { damaged } from './refusal.ts';

/**
 * A copy of a data directory, made while its node serves, and how a node takes it for its data.
 *
 * One node must never vote with an old copy of its data, because it lacks what was acknowledged
 * since. Two things see to that. The identity in a snapshot says that it is one, and no node starts
 * on it unless it is told to restore it. Restoring then makes it other data: it gets an id of its
 * own, which peers refuse that know this node by another, and it forgets what it knew of its peers,
 * its cluster and the floors.
 * So the nodes of a cluster that were all restored accept each other, and those of one that lives
 * on refuse the restored one, however often a snapshot is restored.
 *
 * The snapshots of one cluster are of different moments, so hints may have arrived in between that
 * neither their holder nor their target has. The state of a snapshot is therefore that of a node
 * which ended in the middle of writes to all tokens: the restored nodes copy from each other what
 * they miss.
 */
export interface SnapshotSource {
  readonly identity: DirectoryIdentity;
  /** Copies all that is durable to a new file. */
  readonly copyTo: (path: string) => Promise<void>;
  /** What the node keeps in its small files, asked for when the copy of the data is complete. */
  readonly readState: () => SnapshotState;
}

export interface SnapshotState {
  readonly state: NodeState;
  /** `undefined` as long as it is the first one. */
  readonly ring: Ring | undefined;
}

/**
 * Writes a snapshot. What is incomplete has names that no node starts on; after an error nothing
 * is left but the directory.
 *
 * @throws QuorateError INVALID_ARGUMENT naming the directory.
 */
export async function writeSnapshot(
  components: { readonly clock: Clock },
  { identity, copyTo, readState }: SnapshotSource,
  directory: string,
): Promise<void> {
  if (!isAbsolute(directory))
    throw refused(directory, 'is no absolute path: name it from the root');
  const part = join(directory, partFileName);
  try {
    makeFolder(directory);
    if (readdirSync(directory).length > 0) throw refused(directory, 'is not empty: name a new one');
    const snapshotMs = components.clock.realtimeMs();
    await copyTo(part);
    const lineage = lineageOf(readState().state.provenance.clusterId);
    await writeIdentity(components, part, { ...identity, snapshotMs, ...(lineage && { lineage }) });
    const { state, ring } = readState();
    const keptRing = { ...noStoredRing, ring };
    DiskStateFile.create(ringFormat, join(directory, ringFileName), identity.dataId, keptRing);
    DiskStateFile.create(nodeStateFormat, join(directory, stateFileName), identity.dataId, {
      ...state,
      writing: allTokens,
      isClean: false,
      provenance: noProvenance,
    });
    rmSync(`${part}-lock`, { force: true });
    renameSync(part, join(directory, dataFileName));
    flushFolder(directory);
  } catch (error: unknown) {
    if (error instanceof QuorateError) throw error;
    removeParts(directory);
    const reason = error instanceof Error ? error.message : String(error);
    throw refused(directory, `cannot be written on the machine of the node (${reason})`, error);
  }
}

/** How many bytes a snapshot has by now. */
export function snapshotBytes(directory: string): number {
  const sizes = [partFileName, dataFileName, stateFileName, ringFileName].map(
    (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  return sizes.reduce((sum, size) => sum + size);
}

/**
 * Makes a snapshot the data of its node, in steps that a start after a crash takes again.
 *
 * @returns the identity that it has now.
 * @throws QuorateError CONFIGURATION if its state file is missing.
 */
export async function restoreSnapshot(
  components: { readonly clock: Clock; readonly random: Random },
  directory: string,
  { snapshotMs: _, ...identity }: DirectoryIdentity,
): Promise<DirectoryIdentity> {
  const statePath = join(directory, stateFileName);
  const salvaged = DiskStateFile.salvage(nodeStateFormat, statePath);
  if (salvaged === undefined) throw damaged(directory, `the file ${stateFileName} is missing`);
  const dataId = drawId(components.random);
  const ringPath = join(directory, ringFileName);
  // There is none in a snapshot of an older version.
  const kept = DiskStateFile.salvage(ringFormat, ringPath)?.state ?? noStoredRing;
  // The restored nodes agree on a new baseline before they serve clients.
  const ring = kept.ring && new Ring({ ...kept.ring, versionBaseline: 0n });
  replaceFile(ringFormat, ringPath, dataId, { ...kept, ring });
  replaceFile(nodeStateFormat, statePath, dataId, salvaged.state);
  createJournal(directory, dataId);
  flushFolder(directory);
  const restored = { ...identity, dataId };
  await writeIdentity(components, join(directory, dataFileName), restored);
  return restored;
}

function replaceFile<State>(
  format: StateFormat<State>,
  path: string,
  dataId: string,
  state: State,
): void {
  const draft = `${path}.new`;
  rmSync(draft, { force: true });
  DiskStateFile.create(format, draft, dataId, state);
  renameSync(draft, path);
}

/** Changes whose data a file is, durably, and what it knows of others. */
async function writeIdentity(
  components: { readonly clock: Clock },
  path: string,
  identity: DirectoryIdentity,
): Promise<void> {
  const tables = new LmdbTables(components, path);
  const peers: Uint8Array[] = [];
  tables.scan('meta', metaKeys.peerPrefix, ({ key }) => {
    const isPeer =
      Buffer.compare(key.subarray(0, metaKeys.peerPrefix.length), metaKeys.peerPrefix) === 0;
    if (isPeer) peers.push(key);
    return isPeer;
  });
  try {
    // That is a look at every record, and whoever writes a snapshot serves meanwhile.
    if (identity.snapshotMs === undefined) makeOrdinary(tables);
    tables.writeNow([
      ...metaChanges(metaKeys.identity, encodeIdentity(identity)),
      // The floors of snapshots of different moments would contradict each other.
      { table: 'meta', key: thresholdsKey, value: undefined },
      ...checkpointChanges(undefined),
      ...(identity.snapshotMs === undefined ? [RestoreMarker.change] : []),
      ...peers.map((key) => ({ table: 'meta', key, value: undefined }) as const),
    ]);
  } finally {
    await tables.close();
  }
}

/**
 * Gives conditional writes versions of their own, and forgets what was voted on. The snapshots of a
 * cluster are of different moments: one may have a write that the others will never hear of, and the next
 * write would get the same version.
 */
function makeOrdinary(tables: Tables): void {
  const rewrite = (table: TableName, rewritten: (entry: Entry) => Uint8Array | undefined) => {
    for (let start: Uint8Array | undefined = new Uint8Array(); start !== undefined; ) {
      const found = tables.range(table, { start, limit: walkedAtOnce, bytesMax: walkedBytes });
      const changes = found.flatMap((entry): TableChange | readonly [] => {
        const value = rewritten(entry);
        return value === undefined ? [] : { table, key: entry.key, value };
      });
      if (changes.length > 0) tables.writeNow(changes);
      const last = found.at(-1)?.key;
      start = last && keyAfter(last);
    }
  };
  rewrite('data', ({ key, value }) => {
    const record = decodeRecord(key, value);
    return record?.origin && encodeRecord(key, ordinary(record));
  });
  rewrite('hints', ({ key: rowKey, value }) => {
    const { key = rowKey, keptAtMs = 0, record } = decodeHint(rowKey, value) ?? {};
    return record?.origin && encodeHint(rowKey, key, keptAtMs, ordinary(record));
  });
  const proposals = tables.keys('proposals', everything, Number.MAX_SAFE_INTEGER);
  tables.writeNow(proposals.map((key) => ({ table: 'proposals', key, value: undefined })));
}

/** Puts are always newer than what was made before them, so this keeps the order. */
function ordinary(record: VersionedValue): VersionedValue {
  return { version: { clock: madeAt(record), node: restoredNode }, value: record.value };
}

const walkedAtOnce = 10_000;
const walkedBytes = 16 * 1024 * 1024;
/** The node in the versions of restored conditional writes. */
const restoredNode = 'restored';

function removeParts(directory: string): void {
  if (!existsSync(directory)) return;
  for (const name of [partFileName, `${partFileName}-lock`, stateFileName, ringFileName]) {
    rmSync(join(directory, name), { force: true });
  }
}

function refused(directory: string, sentence: string, cause?: unknown): QuorateError {
  const details = { field: 'directory', mayHaveApplied: false };
  return new QuorateError('INVALID_ARGUMENT', details, `${directory} ${sentence}`, { cause });
}

const allTokens = TokenSet.of(Array.from({ length: tokenCount }, (_, token) => token));
