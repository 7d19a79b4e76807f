import { bytesToMapKey } from '../../base/bytes.ts';
import { reached } from '../../base/rare-paths.ts';
import { compareVersions, type Version } from '../../model/version.ts';
import type { DiskQueue, WaitingWrites } from '../storage/tables/disk-queue.ts';

/**
 * Queues Paxos accepts for the disk, and withdraws those that a higher ballot supersedes.
 *
 * A coordinator whose peer links are full retries a conditional write every few milliseconds. Each retry
 * sends the local replica another accept, and no quota limits these. They would fill the queue of a healthy
 * disk. Withdrawing an accept is safe: the replica has not examined it, so it is merely a lost message.
 */
export class WaitingAccepts {
  readonly #queue: DiskQueue;
  readonly #newest = new Map<string, WaitingWrites & { readonly ballot: Version }>();

  constructor(queue: DiskQueue) {
    this.#queue = queue;
  }

  /** Like {@link DiskQueue.wait}, for a batch that consists of one accept. */
  wait(key: Uint8Array, ballot: Version, writes: WaitingWrites): void {
    const mapKey = bytesToMapKey(key);
    const earlier = this.#newest.get(mapKey);
    if (earlier !== undefined && compareVersions(earlier.ballot, ballot) < 0) {
      reached('limit: higher ballot supersedes a waiting accept');
      this.#queue.withdraw(earlier);
    }
    const forgetThen = (next: () => void) => () => {
      if (this.#newest.get(mapKey) === accept) this.#newest.delete(mapKey);
      next();
    };
    const { bytes, deadlineMs, start, drop } = writes;
    const accept = { ballot, bytes, deadlineMs, start: forgetThen(start), drop: forgetThen(drop) };
    this.#newest.set(mapKey, accept);
    this.#queue.wait(accept);
  }
}
