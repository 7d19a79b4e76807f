import { bytesToMapKey } from '../../base/bytes.ts';
import { reached } from '../../base/rare-paths.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { ReplicaRequest } from '../protocol/replica-messages.ts';
import type { DiskQueue, WaitingWrites } from '../storage/tables/disk-queue.ts';

interface Entry {
  /** The ballot of an accept, or the version of a record. */
  readonly rank: Version;
  readonly batch: WaitingWrites;
  /** Whether the batch has no other request. */
  readonly isAlone: boolean;
}

/**
 * Indexes the disk queue by key, so that the queue does not stall conditional writes.
 *
 * A coordinator whose peer links are full retries a conditional write every few milliseconds. Each retry
 * sends the local replica another accept, and no quota limits these. An accept with a higher ballot therefore
 * takes the place of the waiting one. That is safe: the replica has not examined the dropped accept, so it is
 * merely a lost message.
 */
export class WaitingKeys {
  readonly #queue: DiskQueue;
  /** The highest-ranked waiting request of each kind, by key. */
  readonly #accepts = new Map<string, Entry>();
  readonly #records = new Map<string, Entry>();

  constructor(queue: DiskQueue) {
    this.#queue = queue;
  }

  hasAccept(key: Uint8Array): boolean {
    return this.#accepts.has(bytesToMapKey(key));
  }

  /** Whether a record of at least this version waits. */
  hasRecord(key: Uint8Array, version: Version): boolean {
    return compareVersions(this.#records.get(bytesToMapKey(key))?.rank, version) >= 0;
  }

  /** Passes a batch to the disk queue, and indexes its requests until it leaves the queue. */
  wait(requests: readonly ReplicaRequest[], writes: WaitingWrites): void {
    const indexed = requests.flatMap((request) => {
      if (request.operation === 'accept')
        return { index: this.#accepts, mapKey: bytesToMapKey(request.key), rank: request.ballot };
      if (!('record' in request)) return [];
      const rank = request.record.version;
      return { index: this.#records, mapKey: bytesToMapKey(request.key), rank };
    });
    const forgetThen = (next: () => void) => () => {
      for (const { index, mapKey } of indexed)
        if (index.get(mapKey)?.batch === batch) index.delete(mapKey);
      next();
    };
    const { bytes, deadlineMs, start, drop } = writes;
    const batch = { bytes, deadlineMs, start: forgetThen(start), drop: forgetThen(drop) };
    const isAlone = requests.length === 1;
    let superseded: WaitingWrites | undefined;
    for (const { index, mapKey, rank } of indexed) {
      const earlier = index.get(mapKey);
      const order = compareVersions(rank, earlier?.rank);
      if (order >= 0) index.set(mapKey, { rank, batch, isAlone });
      if (index === this.#accepts && order > 0 && isAlone && earlier?.isAlone)
        superseded = earlier.batch;
    }
    if (superseded === undefined) return this.#queue.wait(batch);
    reached('limit: higher ballot supersedes a waiting accept');
    this.#queue.replace(superseded, batch);
  }
}
