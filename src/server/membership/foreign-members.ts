import type { Clock } from '../../runtime/clock.ts';
import type { ForeignPresence } from '../protocol/ports.ts';
import type { Registration } from './member-list.ts';

/**
 * Distinguishes the running nodes of another cluster from processes that have ended. Either can
 * have a registration in ZooKeeper that this node does not recognize, but only the registration of
 * a running process outlasts the expiry of a ZooKeeper session.
 */
export class ForeignMembers {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** When each incarnation (the ID of one run of a process) was first seen. */
  #seenAtMs = new Map<bigint, number>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /**
   * Returns `none` if `unmet` is empty, `alive` once one of its registrations has been seen for two
   * session timeouts, and otherwise `undecided`.
   *
   * @param unmet the current registrations of processes that this node has not met as peers.
   * @param absent the unconnected peers. A process with such a name may be that peer, so it stays undecided.
   */
  judge(
    unmet: readonly Registration[],
    absent: readonly string[],
    sessionTimeoutMs: number,
  ): ForeignPresence {
    const nowMs = this.#clock.monotonicMs();
    this.#seenAtMs = new Map(
      unmet
        .filter(({ node }) => !absent.includes(node))
        .map(({ incarnation }) => [incarnation, this.#seenAtMs.get(incarnation) ?? nowMs]),
    );
    if (unmet.length === 0) return 'none';
    // ZooKeeper rounds an expiry up to its next tick, which is at most half a session timeout.
    // The leader of an ensemble also learns of a session's last activity up to half a tick late.
    const expiredMs = Math.min(...this.#seenAtMs.values()) + 2 * sessionTimeoutMs;
    return nowMs < expiredMs ? 'undecided' : 'alive';
  }

  /** Call on every connection, because a restart of ZooKeeper renews all sessions. */
  reset(): void {
    this.#seenAtMs.clear();
  }
}
