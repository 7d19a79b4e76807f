/**
 * A file system in virtual time, behind the port that `DataDirectory` uses.
 *
 * Each process mounts it once. A crash replaces the volume with a copy of the surviving data, so
 * code of the dead process that still runs cannot affect its successor. Asynchronous flushes take
 * time, and can fail or stall. Blocking operations take no time, and can only fail.
 */
import { basename } from 'node:path';
import { type Clock, sleep } from '../../../src/runtime/clock.ts';
import type { FileSystem } from '../../../src/server/storage/directory/file-system.ts';
import { ringFileName, stateFileName } from '../../../src/server/storage/directory/files.ts';
import type { FileSystemSpace, OpenFile } from '../../../src/server/storage/tables/file-access.ts';
import type { TableChange } from '../../../src/server/storage/tables/tables.ts';
import type { SeededRandom } from '../simulated-time.ts';
import { type DatabaseDevice, probeImage, SimulatedDatabase } from './simulated-database.ts';
import { pageBytes, stoppedClock, type UnsyncedFate } from './simulated-file.ts';
import { SimulatedVolume, systemError } from './simulated-volume.ts';

/** The journal and the database, or the state and ring files. */
export type FileKind = 'tables' | 'state';

/** How long the next flush of a file takes. */
export type FlushMs = (file: FileKind) => number;

/** Flushes of one kind of file, or the blocking operations that change any file. */
type Operation = FileKind | 'blocking';

const mebibyte = 1024 * 1024;

/** The free space that other programs leave, by its effect on a node. */
const freeBytesMax = {
  ample: Number.POSITIVE_INFINITY,
  /** Commits bypass the journal. */
  'nearly-full': 64 * mebibyte,
  /** The node refuses new values. */
  'reserve-only': 0,
  /** The reserve is used up too, so every transaction fails. */
  exhausted: 0,
};

export type SpaceLevel = keyof typeof freeBytesMax;

export class SimulatedFileSystem {
  readonly #random: SeededRandom;
  readonly #flushMs: FlushMs;
  readonly #failingAt = new Map<Operation, number>();
  #volume = new SimulatedVolume();
  #isMounted = false;
  readonly #stalledKinds = new Set<FileKind>();
  readonly #stalled: (() => void)[] = [];
  /** How many operations have begun. */
  readonly counts: Record<Operation, number> = { tables: 0, state: 0, blocking: 0 };
  sizeBytes: number;
  spaceLevel: SpaceLevel = 'ample';
  /** False as on macOS, where a killed process can leave a journal frame unflushed. */
  isWriteThroughDurable = true;
  /** Added to every flush. */
  slownessMs = 0;
  /** The throughput of the journal and the database together. Other files are too small to matter. */
  bytesPerSecond = Number.POSITIVE_INFINITY;
  /** The error of the watchdog's test writes. */
  checkError: 'EIO' | 'EROFS' | undefined;
  /** Called after each asynchronous database transaction. */
  onCommit: ((changes: readonly TableChange[]) => void) | undefined;

  constructor(random: SeededRandom, flushMs: FlushMs, sizeBytes = 2_048 * mebibyte) {
    this.#random = random;
    this.#flushMs = flushMs;
    this.sizeBytes = sizeBytes;
  }

  /** The current files, for inspection and tampering. */
  get volume(): SimulatedVolume {
    return this.#volume;
  }

  /** Returns the file system of a new process, which ends the previous process. */
  mount(clock: Clock): FileSystem {
    if (this.#isMounted) this.crash('cached');
    this.#isMounted = true;
    return new Mount(this, clock);
  }

  /** Returns blocking access to the current files, without disturbing their process. */
  inspect(): FileSystem {
    return new Mount(this, stoppedClock);
  }

  /** Ends the current process. Its pending operations never settle. */
  crash(fate: UnsyncedFate): void {
    this.#volume = this.#volume.afterCrash(fate, this.#random);
    this.#isMounted = false;
  }

  /** Fails the n-th operation from now with EIO; 1 is the next. */
  fail(operation: Operation, nth: number): void {
    this.#failingAt.set(operation, this.counts[operation] + nth);
  }

  /** Holds back the completion of every flush, or those of one kind of file, until {@link resume}. */
  stall(kind?: FileKind): void {
    for (const each of kind ? [kind] : (['tables', 'state'] as const)) this.#stalledKinds.add(each);
  }

  resume(): void {
    this.#stalledKinds.clear();
    for (const complete of this.#stalled.splice(0)) complete();
  }

  /** Ends a stall, frees the space and cancels the faults that have not fired yet. */
  heal(): void {
    this.resume();
    this.spaceLevel = 'ample';
    this.slownessMs = 0;
    this.bytesPerSecond = Number.POSITIVE_INFINITY;
    this.onCommit = undefined;
    this.#failingAt.clear();
  }

  space(): FileSystemSpace {
    const unusedBytes = this.sizeBytes - this.#volume.usedBytes;
    const freeBytes = Math.max(0, Math.min(unusedBytes, freeBytesMax[this.spaceLevel]));
    return { sizeBytes: this.sizeBytes, freeBytes, blockBytes: pageBytes };
  }

  /** Counts an operation. @returns whether it fails. */
  begin(operation: Operation): boolean {
    return ++this.counts[operation] === this.#failingAt.get(operation);
  }

  /** Waits for one flush. A paused process learns of its completion only when it resumes. */
  async delay(clock: Clock, kind: FileKind): Promise<void> {
    await sleep(clock, this.#flushMs(kind));
    await this.faultDelay(clock, kind);
  }

  /** Waits for the part of a flush that is due to a stall or a slow disk. */
  async faultDelay(clock: Clock, kind: FileKind): Promise<void> {
    if (this.slownessMs > 0) await sleep(clock, this.slownessMs);
    if (!this.#stalledKinds.has(kind)) return;
    await new Promise<void>((resolve) => this.#stalled.push(() => clock.schedule(0, resolve)));
  }
}

/** The file system as one process sees it. */
class Mount implements FileSystem, DatabaseDevice {
  readonly #system: SimulatedFileSystem;
  readonly #clock: Clock;
  readonly volume: SimulatedVolume;
  readonly #seenFiles: object[] = [];
  /** When the disk will have transferred the data of all flushes so far. */
  #idleAtMs = 0;
  readonly isWriteThroughDurable: boolean;
  /** Just enough for the largest frames, so that short runs fill the journal and wrap around. */
  readonly journalBytes = 512 * 1024;

  constructor(system: SimulatedFileSystem, clock: Clock) {
    this.#system = system;
    this.#clock = clock;
    this.volume = system.volume;
    this.isWriteThroughDurable = system.isWriteThroughDurable;
  }

  get isExhausted(): boolean {
    return this.#system.spaceLevel === 'exhausted';
  }

  exists(path: string): boolean {
    return this.volume.exists(path);
  }

  isDenied(): boolean {
    return false;
  }

  size(path: string): number {
    return this.volume.find(path)?.size ?? 0;
  }

  space(): FileSystemSpace {
    return this.#system.space();
  }

  async measure(file: string) {
    return { ...this.space(), fileBytes: this.size(file) };
  }

  async identify(path: string): Promise<string | undefined> {
    const file = this.volume.find(path);
    if (file !== undefined && !this.#seenFiles.includes(file)) this.#seenFiles.push(file);
    return file && `${this.#seenFiles.indexOf(file)}`;
  }

  list(folder: string): readonly string[] {
    return this.volume.list(folder);
  }

  read(path: string): Uint8Array {
    return this.volume.file(path).read();
  }

  /** A failure leaves an empty file behind. */
  write(path: string, contents: Uint8Array, flag: 'w' | 'wx'): void {
    if (flag === 'wx' && this.exists(path)) throw systemError('EEXIST', path);
    const file = this.volume.find(path) ?? this.volume.link(path);
    file.replace(new Uint8Array());
    this.step(path);
    this.#requireSpace(path, contents.length);
    file.replace(contents);
  }

  extend(path: string, bytes: number): void {
    this.#requireSpace(path, bytes);
    this.volume.file(path).size += bytes;
  }

  open(path: string, isWriteThrough: boolean): OpenFile {
    const file = this.volume.file(path);
    let unflushedBytes = 0;
    const flush = () => {
      const flushed = this.flush(path, unflushedBytes);
      unflushedBytes = 0;
      return flushed.then(() => file.sync());
    };
    return {
      write: (bytes, position) => {
        unflushedBytes += bytes.length;
        file.write(bytes, position, isWriteThrough);
        return isWriteThrough ? flush() : Promise.resolve();
      },
      flush,
      close: () => Promise.resolve(),
    };
  }

  rename(from: string, to: string): void {
    this.step(from);
    this.volume.rename(from, to);
  }

  remove(path: string): void {
    this.step(path);
    this.volume.remove(path);
  }

  makeFolder(path: string): void {
    this.step(path);
    this.volume.makeFolder(path);
  }

  flushFolder(path: string): void {
    this.step(path);
    this.volume.flushFolder(path);
  }

  openDatabase({ clock }: { readonly clock: Clock }, path: string): SimulatedDatabase {
    return new SimulatedDatabase(clock, this, path);
  }

  async probe(path: string) {
    return probeImage(this.volume.file(path).database);
  }

  /** Mounting ends the previous process, so the lock is always free. */
  async lock() {
    const rewrite = (): Promise<void> => {
      const { checkError } = this.#system;
      if (checkError !== undefined) return Promise.reject(systemError(checkError, 'lock'));
      return this.#system.faultDelay(this.#clock, 'state');
    };
    return { release: () => undefined, rewrite };
  }

  async readAhead(): Promise<void> {}

  async flush(path: string, bytes: number): Promise<void> {
    const kind = [stateFileName, ringFileName].includes(basename(path)) ? 'state' : 'tables';
    const isFailing = this.#isAlive && this.#system.begin(kind);
    const transferMs = kind === 'tables' ? this.#transferMs(bytes) : 0;
    if (this.#isAlive && transferMs > 0) await sleep(this.#clock, transferMs);
    if (this.#isAlive) await this.#system.delay(this.#clock, kind);
    if (!this.#isAlive) return new Promise(() => undefined);
    if (isFailing) throw systemError('EIO', path);
  }

  step(path: string): void {
    if (this.#isAlive && this.#system.begin('blocking')) throw systemError('EIO', path);
  }

  onCommit(changes: readonly TableChange[]): void {
    this.#system.onCommit?.(changes);
  }

  get #isAlive(): boolean {
    return this.volume === this.#system.volume;
  }

  /** Queues a transfer. @returns the time until it ends. */
  #transferMs(bytes: number): number {
    const { bytesPerSecond } = this.#system;
    if (bytesPerSecond === Number.POSITIVE_INFINITY) return 0;
    const nowMs = this.#clock.monotonicMs();
    this.#idleAtMs = Math.max(this.#idleAtMs, nowMs) + (1_000 * bytes) / bytesPerSecond;
    return this.#idleAtMs - nowMs;
  }

  #requireSpace(path: string, bytes: number): void {
    if (bytes > this.space().freeBytes) throw systemError('ENOSPC', path);
  }
}
