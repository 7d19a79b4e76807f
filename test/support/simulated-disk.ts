import { encodeText } from '../../src/base/bytes.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import type { OpenDirectory } from '../../src/server/node/disk.ts';
import { metaKeys } from '../../src/server/storage/directory/directory-identity.ts';
import {
  initialNodeState,
  type NodeState,
  noProvenance,
} from '../../src/server/storage/state/node-state.ts';
import {
  lostRing,
  noStoredRing,
  type StoredRing,
} from '../../src/server/storage/state/stored-ring.ts';
import { findCorruptRow, metaRows } from '../../src/server/storage/tables/meta-rows.ts';
import { type TableChange, tableNames } from '../../src/server/storage/tables/tables.ts';
import { PowerCutStateFile } from './power-cut-state-file.ts';
import { PowerCutTables } from './power-cut-tables.ts';
import type { SeededRandom } from './simulated-time.ts';

/** How long the next flush of a file takes. */
export type FlushMs = (file: 'tables' | 'state') => number;

/** The tables and state file of a simulated node. Flushed data survives kills and power cuts. */
export class SimulatedDisk {
  readonly #clock: Clock;
  readonly #flushMs: FlushMs;
  #power: PowerCutTables;
  #stateFile: PowerCutStateFile<NodeState>;
  #ringFile: PowerCutStateFile<StoredRing>;
  #generation = 1;

  /**
   * @param clock does not die with the node.
   * @param flushMs how long each flush takes.
   * @param clusterId the cluster that its first data belongs to; a later disk has to join.
   */
  constructor(clock: Clock, flushMs: FlushMs, clusterId = '') {
    this.#clock = clock;
    this.#flushMs = flushMs;
    this.#power = new PowerCutTables(clock, () => flushMs('tables'));
    this.#stateFile = this.#newStateFile(clusterId);
    this.#ringFile = this.#newRingFile(noStoredRing);
  }

  get tables(): PowerCutTables {
    return this.#power;
  }

  get stateFile(): PowerCutStateFile<NodeState> {
    return this.#stateFile;
  }

  /** Opens the data directory for a starting node. */
  open(): OpenDirectory {
    const { tables } = this.#power;
    const isRebuilt = this.#generation > 1;
    return {
      dataId: String(this.#generation).padStart(32, '0'),
      tables,
      stateFile: this.#stateFile,
      ringFile: this.#ringFile,
      get isRebuilding() {
        return isRebuilt && tables.get('meta', rebuiltKey) === undefined;
      },
      finishRebuild: () =>
        tables.write([
          { table: 'meta', key: rebuiltKey, value: new Uint8Array() },
          { table: 'meta', key: metaKeys.rebuildProgress, value: undefined },
        ]),
      close: async () => {
        await tables.close();
        // If the node was killed while stopping, the disk may belong to its next process.
        if (this.#power.tables === tables) this.#power.cut();
      },
    };
  }

  /**
   * Ends what is under way, as a kill or a power cut does.
   *
   * @param isFlushingKept whether what is being flushed has reached the disk.
   */
  cut(isFlushingKept = false): void {
    this.#power.cut(isFlushingKept);
    this.#stateFile.cut(isFlushingKept);
    this.#ringFile.cut(isFlushingKept);
  }

  /** Replaces the disk with an empty one that has a new id. */
  wipe(): void {
    this.#power = new PowerCutTables(this.#clock, () => this.#flushMs('tables'));
    this.#stateFile = this.#newStateFile('');
    this.#ringFile = this.#newRingFile(lostRing(undefined));
    this.#generation++;
  }

  /** Flips bits in a record, at an offset from its end: 1 is the last byte of its value. */
  flipRecord(key: Uint8Array, fromEnd: number): void {
    const bytes = this.#record(key);
    const at = bytes.length - fromEnd;
    bytes[at] = (bytes[at] ?? 0) ^ 0x40;
    this.#power.tables.writeNow([{ table: 'data', key, value: bytes }]);
  }

  /** Flips bits in a byte of a key. @returns the key that the record is under now. */
  flipKey(key: Uint8Array, at: number): Uint8Array {
    const value = this.#record(key);
    const flipped = Uint8Array.from(key);
    flipped[at] = (flipped[at] ?? 0) ^ 0x40;
    this.#power.tables.writeNow([
      { table: 'data', key, value: undefined },
      { table: 'data', key: flipped, value },
    ]);
    return flipped;
  }

  /** Flips one bit in the key or value of a `meta` row. @returns whether a node would refuse to start. */
  flipMetadata(random: SeededRandom): boolean {
    const { tables } = this.#power;
    const rows = metaRows(tables);
    if (rows.length === 0) return false;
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

  /** Rolls the whole disk back to earlier contents. */
  putBack(contents: readonly TableChange[]): void {
    this.#power = new PowerCutTables(this.#clock, () => this.#flushMs('tables'));
    this.#power.tables.writeNow(contents);
  }

  /** Everything that is durable. */
  contents(): readonly TableChange[] {
    return tableNames.flatMap((table) =>
      this.#power.tables
        .range(table, { start: new Uint8Array(), limit: 1_000_000, bytesMax: 1_000_000_000 })
        .map((entry) => ({ table, ...entry })),
    );
  }

  #newStateFile(clusterId: string): PowerCutStateFile<NodeState> {
    const state = { ...initialNodeState, provenance: { ...noProvenance, clusterId } };
    return new PowerCutStateFile<NodeState>(this.#clock, () => this.#flushMs('state'), state);
  }

  #newRingFile(ring: StoredRing): PowerCutStateFile<StoredRing> {
    return new PowerCutStateFile(this.#clock, () => this.#flushMs('state'), ring);
  }

  #record(key: Uint8Array): Uint8Array {
    const bytes = this.#power.tables.get('data', key);
    if (bytes === undefined) throw new Error('no such record');
    return bytes;
  }
}

const rebuiltKey = encodeText('rebuilt');
