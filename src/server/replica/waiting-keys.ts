import { bytesToMapKey } from '../../base/bytes.ts';
import { reached } from '../../base/rare-paths.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { ReplicaRequest } from '../protocol/replica-messages.ts';
import type { DiskQueue, WaitingWrites } from '../storage/tables/disk-queue.ts';

interface Entry {
  /** The ballot of an accept, or the version of a record. */
  readonly rank: Version;
  readonly batch: WaitingWrites;
  /** Whether this is the batch's only request. The queue can replace only a whole batch. */
  readonly isOnlyRequest: boolean;
}

/**
 * Indexes by key the accepts and records that wait in a replica's disk queue. An accept is the Paxos request to
 * vote for a conditional write under a ballot, and a record is a versioned value or tombstone to store. The
 * queue holds batches: requests that arrived together, and that start or are dropped together.
 *
 * A coordinator whose peer links are full retries a conditional write every few milliseconds. Each retry sends
 * its own replica an accept with a higher ballot, and no quota limits these. They would fill the queue of a
 * healthy disk, which would then drop other writes. The new accept therefore replaces the waiting one, and takes
 * its position, or each retry would send the write to the back of the queue. This is safe: the replica has not
 * examined the replaced accept, so Paxos sees only a lost message.
 */
export class WaitingKeys {
  readonly #queue: DiskQueue;
  /** The highest-ranked waiting request of each kind, by key. */
  readonly #accepts = new Map<string, Entry>();
  readonly #records = new Map<string, Entry>();

  constructor(queue: DiskQueue) {
    this.#queue = queue;
  }

  /** Whether an accept of the key is waiting. A prepare with a higher ballot must not overtake it. */
  hasAccept(key: Uint8Array): boolean {
    return this.#accepts.has(bytesToMapKey(key));
  }

  /** Whether a record of at least this version is waiting, so that an accept of the version is futile. */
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
    const isOnlyRequest = requests.length === 1;
    let superseded: WaitingWrites | undefined;
    for (const { index, mapKey, rank } of indexed) {
      const earlier = index.get(mapKey);
      const order = compareVersions(rank, earlier?.rank);
      if (order >= 0) index.set(mapKey, { rank, batch, isOnlyRequest });
      // With other requests in either batch, a replacement would drop unrelated writes or let them jump the
      // queue. A coordinator sends each accept to its own replica in a batch of one, so its retries qualify.
      if (index === this.#accepts && order > 0 && isOnlyRequest && earlier?.isOnlyRequest)
        superseded = earlier.batch;
    }
    if (superseded === undefined) return this.#queue.wait(batch);
    reached('limit: higher ballot supersedes a waiting accept');
    this.#queue.replace(superseded, batch);
  }
}
