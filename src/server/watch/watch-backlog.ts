import { bytesToMapKey } from '../../base/bytes.ts';
import type { KeyedResult } from '../../model/range-request.ts';

const backlogBytesMax = 8 * 1024 * 1024;
const keyOverheadBytes = 80;
const batchKeysMax = 64;
const batchBytesMax = 1024 * 1024;

/** Keys whose values must be read again, and deletions that can be sent as they are. */
export interface BacklogBatch {
  readonly mapKeys: string[];
  readonly deletions: KeyedResult[];
}

/**
 * The undelivered changes of a watcher whose buffer overflowed during its snapshot, without their
 * values. A restart would not help such a watcher: the same writes would overflow the buffer again.
 */
export class WatchBacklog {
  /** The keys being read for the watcher. Their changes bypass the backlog. */
  rereading: ReadonlySet<string> = new Set();
  /** The size of each key's value, or its deletion; oldest first. */
  readonly #changes = new Map<string, number | KeyedResult>();
  #bytes = 0;
  #isComplete = true;

  constructor(buffered: ReadonlyMap<string, KeyedResult>) {
    for (const [mapKey, change] of buffered) this.#set(mapKey, change);
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#changes.size === 0;
  }

  /** Whether every change has fitted. If not, the watch must restart. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Postpones a change unless its key is being reread. @returns whether it was postponed. */
  defer(change: KeyedResult): boolean {
    const mapKey = bytesToMapKey(change.key);
    if (this.rereading.has(mapKey)) return false;
    if (this.#bytes < backlogBytesMax || this.#changes.has(mapKey)) this.#set(mapKey, change);
    else this.#isComplete = false;
    return true;
  }

  /** Forgets a key whose newest state is being sent. */
  delete(mapKey: string): void {
    if (this.#changes.delete(mapKey)) this.#bytes -= keyOverheadBytes + mapKey.length;
  }

  /** Removes the present keys one batch at a time. Keys added meanwhile wait for the next pass. */
  *pass(): Iterable<BacklogBatch> {
    let batch: BacklogBatch = { mapKeys: [], deletions: [] };
    let bytes = 0;
    for (const mapKey of [...this.#changes.keys()]) {
      const change = this.#changes.get(mapKey);
      this.delete(mapKey);
      if (typeof change === 'number') {
        batch.mapKeys.push(mapKey);
        bytes += change;
      } else if (change !== undefined) batch.deletions.push(change);
      const keys = batch.mapKeys.length + batch.deletions.length;
      if (keys < batchKeysMax && bytes < batchBytesMax) continue;
      yield batch;
      batch = { mapKeys: [], deletions: [] };
      bytes = 0;
    }
    yield batch;
  }

  #set(mapKey: string, change: KeyedResult): void {
    if (!this.#changes.has(mapKey)) this.#bytes += keyOverheadBytes + mapKey.length;
    this.#changes.set(mapKey, change.record?.value?.bytes.length ?? change);
  }
}
