import { bytesToMapKey } from '../../base/bytes.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import type { AdvisoryLeaseRequest } from '../protocol/paxos-messages.ts';
import { type ReplicaReply, refused } from '../protocol/replica-messages.ts';

/**
 * Grants per-key advisory leases to coordinators in FIFO order. Competing
 * proposers would otherwise preempt each other until some time out.
 *
 * A coordinator that gets no lease proceeds without one, so safety does not depend on it. A lease
 * expires after a second in case its holder has failed.
 */
export class AdvisoryLeaseTable {
  readonly #clock: Clock;
  /** The waiters of each key; the first holds the lease. */
  readonly #queues = new Map<string, Waiter[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  handle({ operation, key, round }: AdvisoryLeaseRequest): ReplicaReply | Promise<ReplicaReply> {
    return operation === 'acquire-advisory-lease'
      ? this.#acquire(key, round)
      : this.#release(key, round);
  }

  /** Resolves when the lease is granted or the wait is cancelled. */
  #acquire(key: Uint8Array, round: bigint): Promise<ReplicaReply> {
    const mapKey = bytesToMapKey(key);
    const queue = this.#queues.get(mapKey) ?? [];
    this.#queues.set(mapKey, queue);
    return new Promise((resolve) => {
      queue.push({ round, respond: resolve, timer: undefined });
      if (queue.length === 1) this.#grant(key, queue);
    });
  }

  /** Releases a lease or cancels the wait for it. */
  #release(key: Uint8Array, round: bigint): ReplicaReply {
    const mapKey = bytesToMapKey(key);
    const queue = this.#queues.get(mapKey) ?? [];
    const at = queue.findIndex((waiter) => waiter.round === round);
    const [ended] = at === -1 ? [] : queue.splice(at, 1);
    ended?.timer?.cancel();
    ended?.respond(refused('not-now'));
    if (queue.length === 0) this.#queues.delete(mapKey);
    else if (at === 0) this.#grant(key, queue);
    return this.#okReply();
  }

  #grant(key: Uint8Array, [first]: readonly Waiter[]): void {
    if (first === undefined) return;
    first.timer = this.#clock.schedule(leaseMsMax, () => this.#release(key, first.round));
    first.respond(this.#okReply());
  }

  #okReply(): ReplicaReply {
    const clockMs = this.#clock.realtimeMs();
    return { outcome: 'ok', version: undefined, record: undefined, clockMs };
  }
}

interface Waiter {
  readonly round: bigint;
  readonly respond: (reply: ReplicaReply) => void;
  timer: Timer | undefined;
}

const leaseMsMax = 1_000;
