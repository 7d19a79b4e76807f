import { basename, dirname } from 'node:path';
import type { SeededRandom } from '../simulated-time.ts';
import { SimulatedFile, type UnsyncedFate } from './simulated-file.ts';

type Entry = SimulatedFile | 'folder';
/** One atomic change of directory entries, by path. `undefined` removes an entry. */
type EntryChange = ReadonlyMap<string, Entry | undefined>;

/**
 * The directory tree of a simulated file system. A new, renamed or removed entry is durable only
 * after an fsync of its folder. As on ext4 and XFS, that fsync also persists the folder's own entry.
 */
export class SimulatedVolume {
  readonly #visible = new Map<string, Entry>([['/', 'folder']]);
  readonly #durable = new Map(this.#visible);
  #unsynced: EntryChange[] = [];

  get usedBytes(): number {
    let bytes = 0;
    for (const entry of this.#visible.values()) if (entry !== 'folder') bytes += entry.size;
    return bytes;
  }

  exists(path: string): boolean {
    return this.#visible.has(path);
  }

  find(path: string): SimulatedFile | undefined {
    const entry = this.#visible.get(path);
    return entry === 'folder' ? undefined : entry;
  }

  file(path: string): SimulatedFile {
    const file = this.find(path);
    if (file === undefined) throw systemError('ENOENT', path);
    return file;
  }

  list(folder: string): readonly string[] {
    this.#requireFolder(folder);
    const paths = [...this.#visible.keys()].filter((path) => path !== '/');
    return paths.filter((path) => dirname(path) === folder).map((path) => basename(path));
  }

  /** Creates or replaces an entry. */
  link(path: string, file = new SimulatedFile()): SimulatedFile {
    this.#requireFolder(dirname(path));
    this.#change(new Map([[path, file]]));
    return file;
  }

  makeFolder(path: string): void {
    if (this.exists(path)) return;
    this.makeFolder(dirname(path));
    this.#change(new Map([[path, 'folder']]));
  }

  rename(from: string, to: string): void {
    this.#requireFolder(dirname(to));
    this.#change(
      new Map<string, Entry | undefined>().set(from, undefined).set(to, this.file(from)),
    );
  }

  remove(path: string): void {
    if (this.find(path) !== undefined) this.#change(new Map([[path, undefined]]));
  }

  flushFolder(folder: string): void {
    this.#requireFolder(folder);
    const flushed: EntryChange[] = [];
    for (const change of [...this.#unsynced].reverse()) {
      const isOwn = [...change.keys()].some(
        (path) => dirname(path) === folder || isWithin(folder, path),
      );
      if (isOwn || flushed.some((later) => dependsOn(later, change))) flushed.unshift(change);
    }
    for (const change of flushed) apply(this.#durable, change);
    this.#unsynced = this.#unsynced.filter((change) => !flushed.includes(change));
  }

  /** Returns an independent copy, as the next process would find it after a crash. */
  afterCrash(fate: UnsyncedFate, random: SeededRandom): SimulatedVolume {
    const copies = new Map<SimulatedFile, SimulatedFile>();
    const copyOf = (entry: Entry | undefined) => {
      if (!(entry instanceof SimulatedFile)) return entry;
      if (!copies.has(entry)) copies.set(entry, entry.afterCrash(fate, random));
      return copies.get(entry);
    };
    const volume = new SimulatedVolume();
    const dropped: EntryChange[] = [];
    const keep = (original: EntryChange, isDurable: boolean) => {
      const change = new Map([...original].map(([path, entry]) => [path, copyOf(entry)]));
      apply(volume.#visible, change);
      if (isDurable) apply(volume.#durable, change);
      else volume.#unsynced.push(change);
    };
    keep(this.#durable, true);
    for (const change of this.#unsynced) {
      const isLost = fate === 'lost' || (fate === 'torn' && random.fraction() < 0.5);
      if (isLost || dropped.some((earlier) => dependsOn(change, earlier))) dropped.push(change);
      else keep(change, fate !== 'cached');
    }
    return volume;
  }

  #change(change: EntryChange): void {
    apply(this.#visible, change);
    this.#unsynced.push(change);
  }

  #requireFolder(path: string): void {
    if (this.#visible.get(path) !== 'folder') throw systemError('ENOENT', path);
  }
}

export function systemError(
  code: 'EEXIST' | 'EIO' | 'ENOENT' | 'ENOSPC' | 'EROFS',
  path: string,
): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}

function apply(entries: Map<string, Entry>, change: EntryChange): void {
  for (const [path, entry] of change) {
    if (entry === undefined) entries.delete(path);
    else entries.set(path, entry);
  }
}

/** Whether a change touches an entry of an earlier change, or anything below it. */
function dependsOn(change: EntryChange, earlier: EntryChange): boolean {
  return [...change.keys()].some((path) => [...earlier.keys()].some((it) => isWithin(path, it)));
}

function isWithin(path: string, ancestor: string): boolean {
  return path === ancestor || path.startsWith(`${ancestor}/`);
}
