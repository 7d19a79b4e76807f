/**
 * Follows one replica for a feed. A feed (`feed.ts`) merges the change logs of all replicas of a
 * watched key range into events for its watchers. A position is an offset in one replica's log.
 *
 * The follower passes each logged key and version to FeedCore as a report. A report is not yet an
 * event, because the write may have reached no other replica. It is settled once the feed has read
 * that version or a newer one: at QUORUM, or from one replica if a majority reported the version.
 */

import { bytesToMapKey } from '../../base/bytes.ts';
import { clockToMs } from '../../model/version.ts';
import { sleep } from '../../runtime/clock.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import { GcThresholds } from '../protocol/gc-thresholds.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';
import type { ChangePosition } from '../protocol/watch-messages.ts';
import type { FeedPartContext } from './feed-context.ts';
import { pendingKeysMax } from './feed-core.ts';

/** The dependencies of a {@link ReplicaFollower}. */
export interface FollowerContext extends FeedPartContext {
  /**
   * Compares the whole range between this replica, a majority and the feed's known keys, and reads
   * the keys that differ. Resolves to whether the feed now knows of, or has a report for, every
   * version that the replica held at the call. See `feed-sync.ts`.
   */
  readonly synchronize: () => Promise<boolean>;
}

/** Exceeds the replica's long-poll timeout. */
const pollTimeoutMs = 15_000;
const requestTimeoutMs = 5_000;
const retryMs = 100;
/**
 * Batches changes. Polls of all replicas are aligned to this interval, so that a majority reports
 * the same versions together. A change that closely follows another waits for up to this long.
 */
const pollIntervalMs = 5;

/**
 * Long-polls one replica's change log for a key range. Polling runs ahead of the feed's reads, but
 * the position advances only past settled keys. At the start and after a gap in the log, the feed
 * first synchronizes with the replica.
 */
export class ReplicaFollower {
  readonly node: string;
  readonly #context: FollowerContext;
  /** The position up to which changes have been received. */
  #received: ChangePosition | undefined;
  #hasPollFailed = false;

  constructor(context: FollowerContext, node: string) {
    this.#context = context;
    this.node = node;
  }

  /** The position up to which changes are settled; `undefined` until the feed has synchronized. */
  get position(): ChangePosition | undefined {
    return this.#received && (this.#context.core.settledUpTo(this.node) ?? this.#received);
  }

  /**
   * Whether the replica is up and has responded to a poll since the last failure. A live link is not
   * enough: if this node's ring is outdated, the replica rejects polls, or this node buffers the
   * responses until it has adopted the newer ring (see `peers/ring-gate.ts`).
   */
  get isReachable(): boolean {
    return this.#context.replicas.servesReads(this.node) && !this.#hasPollFailed;
  }

  /** Polls until the feed has ended. */
  async run(): Promise<void> {
    while (!this.#context.hasEnded()) await sleep(this.#context.clock, await this.#poll());
  }

  /**
   * Passes to `onKey` every key that the replica has logged since a resuming watcher's position, or
   * since {@link ReplicaFollower.position} if that is earlier. The feed then reads those keys.
   *
   * The feed must know every key that the watcher has received from another node, or it could
   * overlook the key's deletion. Changes before the follower's position are settled, so only the
   * keys logged after it can be unknown to the feed.
   *
   * @param onKey returns whether to continue.
   * @returns `false` if a request failed, the log has a gap, or `onKey` or the feed stopped early.
   */
  async keysSince(position: ChangePosition, onKey: (mapKey: string) => boolean): Promise<boolean> {
    const own = this.position ?? position;
    if (own.runId === position.runId) {
      return this.#readLog(own.number < position.number ? own : position, onKey);
    }
    // A run ends when the replica restarts or discards its log. Positions of different runs have no order.
    return (await this.#readLog(position, onKey)) && this.#readLog(own, onKey);
  }

  async #readLog(position: ChangePosition, onKey: (mapKey: string) => boolean): Promise<boolean> {
    for (let since = position; !this.#context.hasEnded();) {
      const reply = await this.#ask(this.#pollRequest(since, false));
      if (reply?.outcome !== 'changes' || !reply.isComplete) return false;
      if (!reply.changes.every(({ key }) => onKey(bytesToMapKey(key)))) return false;
      if (!reply.hasMore) return true;
      since = reply.position;
    }
    return false;
  }

  /**
   * Whether every watched record that expired after a time still exists. GC leaves no trace of an
   * expiry. A replica's closed timestamp for a token is an upper bound on the GC thresholds of all
   * replicas of that token.
   */
  async retainsExpiriesSince(timeMs: number): Promise<boolean> {
    const { ring, tokens } = this.#context;
    const reply = await this.#ask({ operation: 'read-closed-timestamps' });
    if (reply?.outcome !== 'thresholds') return false;
    const closed = GcThresholds.fromBytes(reply.thresholds);
    const watched = ring.current.tokensHeld(this.node).common(tokens).tokens();
    return watched.every((token) => clockToMs(closed.of(token)) <= timeMs);
  }

  /** @returns the delay before the next poll. */
  async #poll(): Promise<number> {
    const { clock, core, hasEnded, onProgress, synchronize, until } = this.#context;
    const { node } = this;
    // Each joining watcher starts a generation, and receives no result that was requested earlier.
    const { generation } = core;
    // While any report of this poll is pending, `position` does not advance past `since`.
    const since = this.#received;
    // After a failure, only a prompt response shows that the replica is back.
    const reply = await this.#ask(this.#pollRequest(since, !this.#hasPollFailed), pollTimeoutMs);
    this.#hasPollFailed = reply?.outcome !== 'changes';
    if (reply?.outcome !== 'changes' || hasEnded()) return retryMs;
    if (reply.isComplete) {
      for (const { key, version } of reply.changes) {
        core.hear(bytesToMapKey(key), { node, version, generation, since }, clock.monotonicMs());
      }
    } else {
      // The feed is not synchronized with the replica yet, or the log no longer contains `since`.
      this.#received = undefined;
      core.dropReports(node);
      if (!(await synchronize())) return retryMs;
      if (!(await this.#untilSettled())) return retryMs;
    }
    this.#received = reply.position;
    onProgress();
    await until(() => core.reportsOf(node) < pendingKeysMax || hasEnded());
    return reply.hasMore ? 0 : pollIntervalMs - (clock.monotonicMs() % pollIntervalMs);
  }

  /**
   * Waits until all of the replica's reports are settled. Returns `false` if the replica goes down
   * first, since it may hold the only copy of a reported version.
   */
  async #untilSettled(): Promise<boolean> {
    const { core, replicas, until } = this.#context;
    await until(() => core.reportsOf(this.node) === 0 || !replicas.servesReads(this.node));
    const isSettled = core.reportsOf(this.node) === 0;
    core.dropReports(this.node);
    return isSettled;
  }

  #pollRequest(since: ChangePosition | undefined, isLongPoll: boolean) {
    const { start: key, end } = this.#context.range;
    return { operation: 'watch', key, end, since, isLongPoll } as const;
  }

  async #ask(
    request: ReplicaRequest,
    timeoutMs = requestTimeoutMs,
  ): Promise<ReplicaReply | undefined> {
    const { replicas, ring } = this.#context;
    if (!replicas.servesReads(this.node)) return undefined;
    const { epoch } = ring.current;
    return askReplica(this.#context, this.node, { epoch, ...request }, 'urgent', timeoutMs);
  }
}
