import { existsSync } from 'node:fs';
import { stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeText, encodeText, formatHex, parseHex } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { Ring } from '../../../model/ring.ts';
import { ringOfOrigin } from '../../../model/ring-origin.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { formatTime } from '../../../runtime/format-time.ts';
import { drawId, type Random } from '../../../runtime/random.ts';
import type { DiskStats } from '../../protocol/disk-stats.ts';
import { DiskStateFile, type StateFormat } from '../state/disk-state-file.ts';
import { lostRing, noStoredRing, ringFormat, type StoredRing } from '../state/durable-ring.ts';
import {
  initialNodeState,
  type NodeState,
  nodeStateFormat,
  noProvenance,
  replacedMax,
} from '../state/node-state.ts';
import type { StateFile } from '../state/state-file.ts';
import type { JournaledTables } from '../tables/journaled-tables.ts';
import { LmdbTables } from '../tables/lmdb-tables.ts';
import { metaChanges } from '../tables/meta-rows.ts';
import {
  type DirectoryIdentity,
  dataFormat,
  dataFormatBefore,
  encodeIdentity,
  metaKeys,
} from './directory-identity.ts';
import { DirectoryLock } from './directory-lock.ts';
import {
  type Beginning,
  dataFileName,
  discardedName,
  endBeginning,
  firstDenied,
  firstOtherFile,
  flushFolder,
  hasContent,
  hasOwnFiles,
  type Inherited,
  makeFolder,
  moveAside,
  readBeginning,
  ringFileName,
  stateFileName,
  writeBeginning,
} from './files.ts';
import { createJournal, openJournal } from './journaled-data.ts';
import { migrationCommand } from './migration-advice.ts';
import { probe } from './probe.ts';
import { readAhead } from './read-ahead.ts';
import * as refusal from './refusal.ts';
import { restoreSnapshot, type SnapshotState, writeSnapshot } from './snapshot.ts';

interface Components {
  readonly clock: Clock;
  readonly random: Random;
}

/** Who opens a directory, and how. */
export interface DataDirectoryOptions {
  readonly clusterName: string;
  readonly node: string;
  /** Begin without data on purpose; what is there is moved aside. A rebuild under way goes on. */
  readonly rebuild: boolean;
  /** Take a snapshot for the data, see {@link restoreSnapshot}; by default it is refused. */
  readonly restore?: boolean;
}

interface Opened {
  readonly identity: DirectoryIdentity;
  readonly database: LmdbTables;
  readonly tables: JournaledTables;
  readonly stateFile: StateFile<NodeState>;
  readonly ringFile: StateFile<StoredRing>;
}

/**
 * The directory of one node: its data, its state file, and who may use them. It opens only what is
 * certainly the whole data of this node, of this cluster, and of nobody else at the moment; for
 * anything else it says what it found and what to do, and changes nothing.
 *
 * Data is begun in steps, and a file says so until the last one is durable: a start after a crash
 * in between begins again, since nothing was acknowledged yet.
 *
 *     data.mdb, data.mdb-lock   records, hints, identity        state, ring         see DiskStateFile
 *     journal                   what is not in data.mdb yet
 *     lock/                     who uses it, see DirectoryLock  discarded-<time>/   see --rebuild
 */
export class DataDirectory {
  readonly #lock: DirectoryLock;
  readonly #path: string;
  readonly identity: DirectoryIdentity;
  readonly tables: JournaledTables;
  readonly stateFile: StateFile<NodeState>;
  readonly ringFile: StateFile<StoredRing>;
  readonly #components: Components;
  readonly #database: LmdbTables;
  #snapshot: Promise<void> | undefined;
  readonly #closing = new AbortController();
  readonly #readingAhead: Promise<unknown>;
  #isRebuilding: boolean;

  private constructor(
    components: Components,
    lock: DirectoryLock,
    path: string,
    { identity, database, tables, stateFile, ringFile }: Opened,
  ) {
    this.#components = components;
    this.#lock = lock;
    this.#path = path;
    this.identity = identity;
    this.#database = database;
    this.tables = tables;
    this.stateFile = stateFile;
    this.ringFile = ringFile;
    this.#isRebuilding = tables.get('meta', metaKeys.rebuilding) !== undefined;
    // What cannot be read shows when somebody asks for it.
    this.#readingAhead = readAhead(join(path, dataFileName), this.#closing.signal).catch(() => 0);
  }

  /**
   * Opens a directory, and makes it where there is none.
   *
   * @throws QuorateError CONFIGURATION that names the directory and the next step.
   */
  static async open(
    components: Components,
    path: string,
    options: DataDirectoryOptions,
  ): Promise<DataDirectory> {
    try {
      makeFolder(path);
      if (existsSync(join(path, refusal.stagingFolderName)))
        throw refusal.unfinishedMigration(path);
      const other = hasOwnFiles(path) ? undefined : firstOtherFile(path);
      if (other !== undefined) throw refusal.otherFiles(path, other);
      const lock = await DirectoryLock.take(path, components);
      if (!(lock instanceof DirectoryLock)) throw refusal.inUse(path, lock.pid);
      try {
        const opened = await openOrBegin(components, path, options);
        return new DataDirectory(components, lock, path, opened);
      } catch (error: unknown) {
        lock.release();
        throw error;
      }
    } catch (error: unknown) {
      if (refusal.refusalReason(error) !== undefined) throw error;
      throw refusal.unusable(path, error);
    }
  }

  /** How the peers know the data. */
  get dataId(): string {
    return this.identity.dataId;
  }

  /** Whether the data is not complete yet: the node may answer no read and no version query. */
  get isRebuilding(): boolean {
    return this.#isRebuilding;
  }

  /** Whether the directory holds no records and no hints. */
  get isEmpty(): boolean {
    return this.tables.count('data') + this.tables.count('hints') === 0;
  }

  /** The first ring of the cluster that the data belongs to; `undefined` for data that belongs to none yet. */
  get firstRing(): Ring | undefined {
    const origin = this.tables.get('meta', metaKeys.ring);
    return origin && ringOfOrigin(decodeText(origin) ?? '');
  }

  /**
   * Notes durably which ring the data belongs to, by the first one of its cluster. With another one most keys would be looked for
   * on nodes that never had them, and would seem absent though they were acknowledged. Where there are
   * no keys yet the ring may still change, as after a start with a wrong flag.
   *
   * @throws QuorateError CONFIGURATION, and is closed, if the data belongs to another.
   */
  async belongTo(ringOrigin: string): Promise<void> {
    const value = this.tables.get('meta', metaKeys.ring);
    const found = value && (decodeText(value) ?? '');
    if (found === ringOrigin) return;
    if (found === undefined || this.isEmpty) {
      return this.tables.write(metaChanges(metaKeys.ring, encodeText(ringOrigin)));
    }
    await this.close();
    throw refusal.otherRing(this.#path, found, ringOrigin);
  }

  /** Notes durably that the data was copied from all other replicas. */
  async finishRebuild(): Promise<void> {
    await this.tables.write([
      { table: 'meta', key: metaKeys.rebuilding, value: undefined },
      { table: 'meta', key: metaKeys.rebuildProgress, value: undefined },
    ]);
    this.#isRebuilding = false;
  }

  /**
   * Writes a snapshot into a directory that is new or empty; it holds all that was durable when
   * this was called. One at a time.
   *
   * @param kept what the node kept in its small files when the copy was complete.
   * @throws QuorateError INVALID_ARGUMENT naming the directory, NODE_NOT_READY, OVERLOADED.
   */
  async writeSnapshot(path: string, kept: () => SnapshotState): Promise<void> {
    if (this.#isRebuilding) throw new QuorateError('NODE_NOT_READY', {}, isRebuildingSentence);
    if (this.#snapshot !== undefined) throw new QuorateError('OVERLOADED', {}, isBusySentence);
    const { identity } = this;
    const copyTo = (file: string) => this.#copyTo(file);
    this.#snapshot = writeSnapshot(this.#components, { identity, copyTo, kept }, path);
    try {
      await this.#snapshot;
    } finally {
      this.#snapshot = undefined;
    }
  }

  /** How large the data is, what room there is, and how long the disk takes. */
  async measure(): Promise<DiskStats> {
    const [{ size }, { blocks, bavail, bsize }] = await Promise.all([
      stat(join(this.#path, dataFileName)),
      statfs(this.#path),
    ]);
    const { commits } = this.tables;
    return { dataBytes: size, freeBytes: bavail * bsize, sizeBytes: blocks * bsize, commits };
  }

  async #copyTo(path: string): Promise<void> {
    // Conditional writes that were acknowledged may still be on their way to the records.
    await this.tables.write([]).catch(() => undefined);
    await this.tables.moveAll();
    await this.#database.copyTo(path);
  }

  /** Ends the tables and lets the next process in; a snapshot that is being written is completed. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled([this.#snapshot, this.#readingAhead]);
    await this.tables.close();
    await this.stateFile.close();
    await this.ringFile.close();
    this.#lock.release();
  }
}

async function openOrBegin(
  components: Components,
  path: string,
  options: DataDirectoryOptions,
): Promise<Opened> {
  const beginning = readBeginning(path);
  if (beginning !== undefined) {
    checkOwner(path, beginning, options);
    const rebuild = options.rebuild || beginning.isRebuilding;
    return begin(components, path, { ...options, rebuild }, beginning);
  }
  if (!hasOwnFiles(path)) return begin(components, path, options);
  if (!options.rebuild) return openExisting(components, path, options);
  const found = await openToRebuild(components, path, options);
  return found instanceof Uint8Array || found === undefined
    ? begin(components, path, options, { inherited: inherit(path, true, found) })
    : found;
}

/** A rebuild under way, which goes on; for anything that a rebuild replaces its ring, if that is known. */
async function openToRebuild(
  components: Components,
  path: string,
  options: DataDirectoryOptions,
): Promise<Opened | Uint8Array | undefined> {
  try {
    const opened = await openExisting(components, path, options);
    if (opened.tables.get('meta', metaKeys.rebuilding) !== undefined) return opened;
    const ring = opened.tables.get('meta', metaKeys.ring);
    await opened.tables.close();
    await opened.stateFile.close();
    await opened.ringFile.close();
    return ring;
  } catch (error: unknown) {
    const reason = refusal.refusalReason(error);
    if (reason === undefined || !replaceable.includes(reason)) throw error;
  }
  return undefined;
}

async function openExisting(
  components: Components,
  path: string,
  options: DataDirectoryOptions,
): Promise<Opened> {
  const denied = firstDenied(path);
  if (denied !== undefined) throw refusal.denied(path, denied);
  if (!hasContent(path, dataFileName)) {
    throw refusal.lostIdentity(path, `${dataFileName} is missing or empty`);
  }
  // What is not ours must not be opened for writing, which would add tables to it.
  const { clock } = components;
  const { fault, identity } = await probe(join(path, dataFileName), clock);
  if (fault !== undefined) throw refusal.damaged(path, `${dataFileName} ${fault}`);
  if (identity === undefined) {
    throw refusal.lostIdentity(path, `${dataFileName} does not say whose it is`);
  }
  checkOwner(path, identity, options);
  if (identity.format > dataFormat) throw refusal.later(path);
  if (identity.format < dataFormatBefore) {
    throw refusal.needsMigration(path, await migrationCommand(clock, path, identity));
  }
  if (identity.snapshotMs !== undefined) {
    if (options.restore !== true) throw refusal.snapshot(path, formatTime(identity.snapshotMs));
    return openFiles(components, path, await restoreSnapshot(components, path, identity));
  }
  return openFiles(components, path, identity);
}

async function openFiles(
  { clock }: Components,
  path: string,
  identity: DirectoryIdentity,
): Promise<Opened> {
  const { dataId } = identity;
  const ringPath = join(path, ringFileName);
  if (identity.format < dataFormat && !existsSync(ringPath)) {
    DiskStateFile.create(ringFormat, ringPath, dataId, noStoredRing);
  }
  const stateFile = await openFile(nodeStateFormat, path, stateFileName, dataId);
  const ringFile = await openFile(ringFormat, path, ringFileName, dataId);
  try {
    const database = new LmdbTables({ clock }, join(path, dataFileName));
    const current = { ...identity, format: dataFormat };
    if (identity.format !== dataFormat) {
      createJournal(path, dataId);
      flushFolder(path);
      const value = encodeIdentity(current);
      database.writeNow([{ table: 'meta', key: metaKeys.identity, value }]);
    }
    const tables = await openJournal({ clock }, path, database, dataId);
    return { identity: current, stateFile, ringFile, database, tables };
  } catch (error: unknown) {
    await stateFile.close();
    await ringFile.close();
    throw error;
  }
}

async function openFile<State>(
  format: StateFormat<State>,
  path: string,
  name: string,
  dataId: string,
): Promise<DiskStateFile<State>> {
  const file = await DiskStateFile.open(format, join(path, name), dataId);
  if (typeof file === 'string') throw refusal.damaged(path, `the file ${name} is ${file}`);
  return file;
}

/** Begins data that holds nothing, under an id of its own. */
async function begin(
  { clock, random }: Components,
  path: string,
  { clusterName, node, rebuild }: DataDirectoryOptions,
  before: Pick<Beginning, 'discarded' | 'inherited'> = {},
): Promise<Opened> {
  const nowMs = clock.realtimeMs();
  const { discarded = discardedName(path, nowMs), inherited = inherit(path, rebuild) } = before;
  const owner = { cluster: clusterName, node };
  writeBeginning(path, { ...owner, isRebuilding: rebuild, discarded, inherited });
  const state = decoded(nodeStateFormat, inherited.state) ?? initialNodeState;
  const ring = decoded(ringFormat, inherited.ring)?.ring;
  const origin = inherited.origin === undefined ? undefined : encodeText(inherited.origin);
  const keptRing = rebuild ? lostRing(ring) : noStoredRing;
  moveAside(path, discarded);
  const dataId = drawId(random);
  const identity = { ...owner, format: dataFormat, dataId, createdMs: nowMs };
  DiskStateFile.create(nodeStateFormat, join(path, stateFileName), dataId, state);
  DiskStateFile.create(ringFormat, join(path, ringFileName), dataId, keptRing);
  const stateFile = await openFile(nodeStateFormat, path, stateFileName, dataId);
  const ringFile = await openFile(ringFormat, path, ringFileName, dataId);
  createJournal(path, dataId);
  const database = new LmdbTables({ clock }, join(path, dataFileName));
  const mark = { table: 'meta', key: metaKeys.rebuilding, value: encodeText('{}') } as const;
  database.writeNow([
    { table: 'meta', key: metaKeys.identity, value: encodeIdentity(identity) },
    { table: 'meta', key: metaKeys.ring, value: origin },
    ...(rebuild ? [mark] : []),
  ]);
  const tables = await openJournal({ clock }, path, database, dataId);
  endBeginning(path);
  return { identity, database, tables, stateFile, ringFile };
}

/** @param origin see `metaKeys.ring`. */
function inherit(path: string, isRebuilding: boolean, origin?: Uint8Array): Inherited {
  const state = stateToBeginWith(join(path, stateFileName), isRebuilding);
  const ring = DiskStateFile.salvage(ringFormat, join(path, ringFileName))?.state.ring;
  return {
    state: formatHex(nodeStateFormat.encode(state)),
    ring: formatHex(ringFormat.encode({ ...noStoredRing, ring })),
    origin: origin && decodeText(origin),
  };
}

function decoded<State>(format: StateFormat<State>, digits: string): State | undefined {
  return format.decode(parseHex(digits) ?? new Uint8Array())?.state;
}

/** The ceiling and the DIRTY tokens of others count for as long as the name of this node does. */
function stateToBeginWith(path: string, isRebuilding: boolean): NodeState {
  const salvaged = DiskStateFile.salvage(nodeStateFormat, path);
  if (salvaged === undefined) return initialNodeState;
  const { dataId, state } = salvaged;
  const replaced = isRebuilding ? [...state.provenance.replaced, dataId].slice(-replacedMax) : [];
  return { ...state, provenance: { ...noProvenance, replaced } };
}

function checkOwner(
  path: string,
  found: Pick<DirectoryIdentity, 'cluster' | 'node'>,
  expected: DataDirectoryOptions,
): void {
  if (found.cluster === expected.clusterName && found.node === expected.node) return;
  throw refusal.otherOwner(path, found, expected);
}

/** What a rebuild moves aside and begins anew. */
const replaceable: readonly refusal.DirectoryRefusalReason[] = [
  'damaged',
  'lost-identity',
  'snapshot',
];

const isRebuildingSentence =
  'The node rebuilds its data: take the snapshot when `quorate status` says that it is done';
const isBusySentence = 'The node is writing a snapshot already: wait for that one';
