import { bytesToMapKey } from '../../base/bytes.ts';
import { reached } from '../../base/rare-paths.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { ReplicaRequest } from '../protocol/replica-messages.ts';
import type { DiskQueue, WaitingWrites } from '../storage/tables/disk-queue.ts';

interface WaitingAccept {
  readonly ballot: Version;
  readonly batch: WaitingWrites;
  /** Whether the batch has no other request. */
  readonly isAlone: boolean;
}

/**
 * Tracks the Paxos accepts that wait in the disk queue, so that a coordinator's retries do not delay its write.
 *
 * A coordinator whose peer links are full retries a conditional write every few milliseconds. Each retry
 * sends the local replica another accept, and no quota limits these. An accept with a higher ballot therefore
 * takes the place of the waiting one. That is safe: the replica has not examined the dropped accept, so it is
 * merely a lost message.
 */
export class WaitingAccepts {
  readonly #queue: DiskQueue;
  /** The accept with the highest ballot for each key. */
  readonly #highest = new Map<string, WaitingAccept>();

  constructor(queue: DiskQueue) {
    this.#queue = queue;
  }

  has(key: Uint8Array): boolean {
    return this.#highest.size > 0 && this.#highest.has(bytesToMapKey(key));
  }

  /** Passes a batch to the disk queue, and tracks the accepts among its requests. */
  wait(requests: readonly ReplicaRequest[], writes: WaitingWrites): void {
    const accepts = requests.flatMap((request) =>
      request.operation === 'accept'
        ? { mapKey: bytesToMapKey(request.key), ballot: request.ballot }
        : [],
    );
    if (accepts.length === 0) return this.#queue.wait(writes);
    const forgetThen = (next: () => void) => () => {
      for (const { mapKey } of accepts)
        if (this.#highest.get(mapKey)?.batch === batch) this.#highest.delete(mapKey);
      next();
    };
    const { bytes, deadlineMs, start, drop } = writes;
    const batch = { bytes, deadlineMs, start: forgetThen(start), drop: forgetThen(drop) };
    const isAlone = requests.length === 1;
    let superseded: WaitingWrites | undefined;
    for (const { mapKey, ballot } of accepts) {
      const earlier = this.#highest.get(mapKey);
      const order = compareVersions(ballot, earlier?.ballot);
      if (order >= 0) this.#highest.set(mapKey, { ballot, batch, isAlone });
      if (order > 0 && isAlone && earlier?.isAlone) superseded = earlier.batch;
    }
    if (superseded === undefined) return this.#queue.wait(batch);
    reached('limit: higher ballot supersedes a waiting accept');
    this.#queue.replace(superseded, batch);
  }
}
