import { bytesToMapKey } from '../../../base/bytes.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import { clockToMs, type Version } from '../../../model/version.ts';
import type { ReplicaClient } from '../../protocol/ports.ts';
import type { OperationContext } from '../plan/context.ts';

/**
 * Acquires an advisory lease from a key's first live replica before a
 * conditional write, if other coordinators recently competed for the key. Uncontended keys skip
 * this step.
 *
 * Safety never depends on the lease. A write waits for it for at most half of its remaining time.
 */
export class AdvisoryLeases {
  readonly #context: OperationContext;
  /** Per key, the monotonic time until which it counts as contended. */
  readonly #contended = new RecentMap<number>(contendedMax);
  /** The leases that this node holds, by key. */
  readonly #held = new Map<string, HeldLease>();

  constructor(context: OperationContext) {
    this.#context = context;
  }

  /** Records a ballot that preempted a write. Only a recent one indicates contention. */
  notePreemption(key: Uint8Array, ballot: Version): void {
    const { clock } = this.#context;
    if (clockToMs(ballot.clock) < clock.realtimeMs() - contendedMs) return;
    this.#contended.set(bytesToMapKey(key), clock.monotonicMs() + contendedMs);
  }

  /** Whether another coordinator recently preempted a write of the key. */
  isContended(key: Uint8Array): boolean {
    return this.#context.clock.monotonicMs() < (this.#contended.get(bytesToMapKey(key)) ?? 0);
  }

  /**
   * @param onAcquired called once, possibly synchronously, with a function that releases the lease.
   */
  take(key: Uint8Array, deadlineMs: number, onAcquired: (end: () => void) => void): void {
    const { clock, replicas, ring } = this.#context;
    const mapKey = bytesToMapKey(key);
    const nowMs = clock.monotonicMs();
    const held = this.#held.get(mapKey);
    if (held !== undefined && nowMs < held.untilMs) {
      held.writes++;
      return onAcquired(() => this.#release(mapKey, held));
    }
    if (!this.isContended(key)) return onAcquired(() => undefined);
    const list = ring.current.preferenceList(ring.current.partitioner.tokenOf(key));
    const grantor = list.find((node) => replicas.servesReads(node) && replicas.takesWrites(node));
    if (grantor === undefined) return onAcquired(() => undefined);
    this.#acquire(replicas.clientOf(grantor), key, (nowMs + deadlineMs) / 2, (release) => {
      const taken = { release, untilMs: clock.monotonicMs() + sharedMsMax, writes: 1 };
      this.#held.set(mapKey, taken);
      onAcquired(() => this.#release(mapKey, taken));
    });
  }

  /** Calls `onAcquired` when the grantor replies, or at `untilMs` at the latest. */
  #acquire(
    grantor: ReplicaClient,
    key: Uint8Array,
    untilMs: number,
    onAcquired: (release: () => void) => void,
  ): void {
    const { clock, deadlines, random } = this.#context;
    const lease = { key, round: random.uint64() };
    let isWaiting = true;
    const begin = () => {
      if (!isWaiting) return;
      isWaiting = false;
      deadlines.remove(deadline);
      onAcquired(() => {
        const request = { operation: 'release-advisory-lease', ...lease } as const;
        grantor.send(request, clock.monotonicMs() + releaseTimeoutMs, () => undefined);
      });
    };
    // The local replica does not enforce deadlines.
    const deadline = deadlines.add({ onDeadline: begin }, untilMs);
    grantor.send({ operation: 'acquire-advisory-lease', ...lease }, untilMs, begin);
  }

  /** Releases the lease, unless the next local write has inherited it. */
  #release(mapKey: string, held: HeldLease): void {
    held.writes--;
    if (held.writes > 0) return;
    if (this.#held.get(mapKey) === held) this.#held.delete(mapKey);
    held.release();
  }
}

interface HeldLease {
  readonly release: () => void;
  readonly untilMs: number;
  /** Reference count: two while one write passes the lease to the next. */
  writes: number;
}

/** How long queued local writes may keep inheriting one lease. */
const sharedMsMax = 50;
const contendedMax = 4_096;
const contendedMs = 5_000;
const releaseTimeoutMs = 1_000;
