import { join } from 'node:path';
import { compareBytes, formatHex } from '../../../src/base/bytes.ts';
import type { NodeContext } from '../../../src/server/protocol/node-context.ts';
import { DataDirectory } from '../../../src/server/storage/directory/data-directory.ts';
import type { FileSystem } from '../../../src/server/storage/directory/file-system.ts';
import {
  dataFileName,
  journalFileName,
  stateFileName,
  writeCreationMarker,
} from '../../../src/server/storage/directory/files.ts';
import { DiskStateFile } from '../../../src/server/storage/state/disk-state-file.ts';
import {
  initialNodeState,
  nodeStateFormat,
  noProvenance,
} from '../../../src/server/storage/state/node-state.ts';
import { findCorruptRow, metaRows } from '../../../src/server/storage/tables/meta-rows.ts';
import type { Tables } from '../../../src/server/storage/tables/tables.ts';
import type { SeededRandom } from '../simulated-time.ts';
import { pageBytes, type SimulatedFile } from './simulated-file.ts';
import { type FlushMs, SimulatedFileSystem } from './simulated-file-system.ts';

export const simulatedClusterName = 'simulated';
/** The data directory of every simulated node. */
export const dataPath = '/data';
/** A running node has moved a write from its journal to its database after this long. */
export const checkpointMs = 1_100;

/** Copies of files, by name. */
export type FolderCopy = ReadonlyMap<string, SimulatedFile>;

/** The file system of a starting process, and the flags that its operator passes. */
export interface DiskStart {
  readonly files: FileSystem;
  readonly rebuild: boolean;
  readonly restore: boolean;
}

type StartingNode = Pick<NodeContext, 'clock' | 'node' | 'random'>;

/** The disk of a simulated node, with the operator's procedures and ways to corrupt it. */
export class SimulatedDisk {
  readonly #random: SeededRandom;
  readonly #flushMs: FlushMs;
  #fileSystem: SimulatedFileSystem;
  #unmounted: SimulatedFileSystem | undefined;
  #preassignedId: string;
  #flag: 'rebuild' | 'restore' | undefined;

  /** @param clusterId preassigned to the first data; data that replaces it has to join. */
  constructor(random: SeededRandom, flushMs: FlushMs, clusterId = '') {
    this.#random = random;
    this.#flushMs = flushMs;
    this.#preassignedId = clusterId;
    this.#fileSystem = new SimulatedFileSystem(random, flushMs);
  }

  /** Replaced by {@link wipe}. */
  get fileSystem(): SimulatedFileSystem {
    return this.#fileSystem;
  }

  /** The cluster ID in the state file; empty if there is none. */
  get clusterId(): string {
    const files = this.#fileSystem.inspect();
    const salvaged = DiskStateFile.salvage(files, nodeStateFormat, join(dataPath, stateFileName));
    return salvaged?.state.provenance.clusterId ?? '';
  }

  /** Opens the data directory for a starting node. */
  open({ clock, node, random }: StartingNode): Promise<DataDirectory> {
    return this.start({ clock, node }, ({ files, ...flags }) => {
      const options = { clusterName: simulatedClusterName, node, ...flags };
      return DataDirectory.open({ clock, random, files }, dataPath, options);
    });
  }

  /**
   * Runs the start-up code of a new process. A pending `--rebuild` or `--restore` is passed until
   * one start succeeds. Never settles if the process crashes first.
   */
  async start<Opened>(
    { clock, node }: Omit<StartingNode, 'random'>,
    open: (start: DiskStart) => Promise<Opened>,
  ): Promise<Opened> {
    const files = this.#fileSystem.mount(clock);
    const { volume } = this.#fileSystem;
    if (this.#preassignedId !== '') this.#preassignCluster(files, node);
    const flags = { rebuild: this.#flag === 'rebuild', restore: this.#flag === 'restore' };
    const opened = open({ files, ...flags });
    await Promise.allSettled([opened]);
    if (volume !== this.#fileSystem.volume) return new Promise(() => undefined);
    const result = await opened;
    this.#flag = undefined;
    return result;
  }

  /** Makes the next start pass `--rebuild`, which moves the existing files aside. */
  rebuild(): void {
    this.#preassignedId = '';
    this.#flag = 'rebuild';
  }

  /** Cancels a pending `--rebuild` or `--restore`, as an operator's mistake would. */
  omitFlag(): void {
    this.#flag = undefined;
  }

  /** Replaces the disk with an empty one, on which the next start rebuilds. */
  wipe(): void {
    this.#fileSystem = new SimulatedFileSystem(this.#random, this.#flushMs);
    this.rebuild();
  }

  /** Whether the node's own volume is in place. */
  get isMounted(): boolean {
    return this.#unmounted === undefined;
  }

  /** Leaves a stopped node with an empty directory, as a boot without the data volume does. */
  unmount(): void {
    if (!this.isMounted) return;
    this.#unmounted = this.#fileSystem;
    this.#fileSystem = new SimulatedFileSystem(this.#random, this.#flushMs);
  }

  /** Reverts {@link unmount}. */
  mount(): void {
    this.#fileSystem = this.#unmounted ?? this.#fileSystem;
    this.#unmounted = undefined;
  }

  /** Replaces the disk with one that holds a snapshot, on which the next start passes `--restore`. */
  restore(snapshot: FolderCopy): void {
    this.wipe();
    this.putBack(snapshot);
    this.#flag = 'restore';
  }

  /** Copies the files of a folder, such as a snapshot. */
  copyFolder(path: string): FolderCopy {
    const { volume } = this.#fileSystem;
    const copies = new Map<string, SimulatedFile>();
    for (const name of volume.list(path)) {
      const file = volume.find(join(path, name));
      if (file !== undefined) copies.set(name, file.afterCrash('kept', this.#random));
    }
    return copies;
  }

  /** Copies the database and its journal, without the state files. */
  copyTables(): FolderCopy {
    const names: readonly string[] = [dataFileName, journalFileName];
    return new Map([...this.copyFolder(dataPath)].filter(([name]) => names.includes(name)));
  }

  /** Drops the free pages of a stopped node's database, as `quorate compact` does. */
  compact(): void {
    const file = this.#fileSystem.volume.find(join(dataPath, dataFileName));
    if (file?.database === undefined) return;
    file.size = Math.ceil(file.database.usedBytes / pageBytes) * pageBytes;
    file.database.allocatedBytes = file.size;
  }

  /** Copies files into the data directory of a stopped node. */
  putBack(files: FolderCopy): void {
    const { volume } = this.#fileSystem;
    volume.makeFolder(dataPath);
    for (const [name, file] of files) {
      volume.link(join(dataPath, name), file.afterCrash('kept', this.#random));
    }
    volume.flushFolder(dataPath);
  }

  /** Whether a checkpoint has written a record of this key to the database. */
  hasRecord(key: Uint8Array): boolean {
    return this.#rows?.view('data', key) !== undefined;
  }

  /**
   * Flips bits in a record, at an offset from its end: 1 is the last byte of its value. A newer
   * record in the journal hides the corruption; see {@link checkpointMs}.
   */
  flipRecord(key: Uint8Array, fromEnd: number, bits = 0x40): void {
    const bytes = this.#record(key);
    const at = bytes.length - fromEnd;
    bytes[at] = (bytes[at] ?? 0) ^ bits;
    this.#rows?.writeNow([{ table: 'data', key, value: bytes }]);
  }

  /** Corrupts the next record of this key that is written to the database. */
  flipNextRecord(key: Uint8Array): void {
    this.#fileSystem.onCommit = (changes) => {
      const isWritten = changes.some((it) => it.table === 'data' && !compareBytes(it.key, key));
      if (!isWritten || !this.hasRecord(key)) return;
      this.#fileSystem.onCommit = undefined;
      this.flipRecord(key, 1);
    };
  }

  /** Flips bits in a byte of a key. @returns the key that the record is under now. */
  flipKey(key: Uint8Array, at: number): Uint8Array {
    const flipped = Uint8Array.from(key);
    flipped[at] = (flipped[at] ?? 0) ^ 0x40;
    this.copyRecord(key, flipped);
    this.#rows?.writeNow([{ table: 'data', key, value: undefined }]);
    return flipped;
  }

  /** Copies a row to another key, under which it fails its checksum. */
  copyRecord(key: Uint8Array, other: Uint8Array): void {
    this.#rows?.writeNow([{ table: 'data', key: other, value: this.#record(key) }]);
  }

  /** Flips one bit in the key or value of a `meta` row. @returns whether a node would refuse to start. */
  flipMetadata(random: SeededRandom): boolean {
    const tables = this.#rows;
    const rows = tables === undefined ? [] : metaRows(tables);
    if (tables === undefined || rows.length === 0) return false;
    const row = random.pick(rows);
    const bytes = Buffer.concat([row.key, row.value]);
    const at = random.below(bytes.length);
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at);
    tables.writeNow([
      { table: 'meta', key: row.key, value: undefined },
      {
        table: 'meta',
        key: bytes.subarray(0, row.key.length),
        value: bytes.subarray(row.key.length),
      },
    ]);
    return findCorruptRow(metaRows(tables)) !== undefined;
  }

  /** A start that finds a creation marker creates the directory with the marker's state. */
  #preassignCluster(files: FileSystem, node: string): void {
    const provenance = { ...noProvenance, clusterId: this.#preassignedId };
    const state = formatHex(nodeStateFormat.encode({ ...initialNodeState, provenance }));
    const inherited = { state, ring: '', origin: undefined };
    const owner = { cluster: simulatedClusterName, node };
    files.makeFolder(dataPath);
    writeCreationMarker(files, dataPath, { ...owner, isRebuilding: false, inherited });
    this.#preassignedId = '';
  }

  get #rows(): Tables | undefined {
    return this.#fileSystem.volume.find(join(dataPath, dataFileName))?.database?.rows;
  }

  #record(key: Uint8Array): Uint8Array {
    const bytes = this.#rows?.get('data', key);
    if (bytes === undefined) throw new Error('the database has no such record');
    return bytes;
  }
}
