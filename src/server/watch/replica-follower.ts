import { bytesToMapKey } from '../../base/bytes.ts';
import { type KeyRange, rangeBehind } from '../../model/key-range.ts';
import type { TokenSet } from '../../model/token-set.ts';
import { clockToMs } from '../../model/version.ts';
import { sleep } from '../../runtime/clock.ts';
import { GcThresholds } from '../protocol/gc-thresholds.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';
import type { ChangePosition } from '../protocol/watch-messages.ts';
import type { FeedCore } from './feed-core.ts';

/** The dependencies of a {@link ReplicaFollower}. */
export interface FollowerContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
  readonly range: KeyRange;
  /** The tokens that the range covers. */
  readonly tokens: TokenSet;
  readonly core: FeedCore;
  /** Settles when a condition holds, or when the feed has ended. */
  readonly until: (condition: () => boolean) => Promise<void>;
  readonly hasEnded: () => boolean;
  /** Called when keys were reported or the position has changed. */
  readonly onProgress: () => void;
}

/** Exceeds the replica's long-poll timeout. */
const requestTimeoutMs = 15_000;
const retryMs = 100;
const sliceKeys = 1_000;
const sliceBytes = 256 * 1024;
/**
 * Batches changes. Polls of all replicas are aligned to this interval, so that a majority reports
 * the same versions together.
 */
const pollIntervalMs = 20;
/** Backpressure: polling pauses while this many of the replica's keys are pending. */
const unsettledMax = 4_096;

/**
 * Long-polls one replica's change log for a key range. Polling runs ahead of the feed's reads, but
 * the position advances only past settled keys. At the start and after a gap in the log, the
 * follower first lists all versions that the replica holds.
 */
export class ReplicaFollower {
  readonly node: string;
  readonly #context: FollowerContext;
  /** The position up to which changes have been received. */
  #received: ChangePosition | undefined;
  #isBlocked = false;

  constructor(context: FollowerContext, node: string) {
    this.#context = context;
    this.node = node;
  }

  /** The position up to which changes are settled; `undefined` until the listing completes. */
  get position(): ChangePosition | undefined {
    return this.#received && (this.#context.core.settledUpTo(this.node) ?? this.#received);
  }

  /** Whether a corrupt record prevents the replica from listing the range. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Settles when the feed has ended. */
  async run(): Promise<void> {
    while (!this.#context.hasEnded()) await this.#sleep(await this.#poll());
  }

  /**
   * Requests a read, for a resuming watcher, of every key changed since a position.
   *
   * @param watcher the watcher's generation.
   * @returns whether the replica could report all of those changes.
   */
  async catchUp(watcher: number, position: ChangePosition): Promise<boolean> {
    const { clock, core, hasEnded, onProgress } = this.#context;
    for (let since = position; !hasEnded(); ) {
      const reply = await this.#ask({ ...this.#pollRequest(since), isPatient: false });
      if (reply?.outcome !== 'changes' || !reply.isComplete) return false;
      for (const { key } of reply.changes) {
        core.want(watcher, bytesToMapKey(key), clock.monotonicMs());
      }
      onProgress();
      if (!reply.hasMore) return true;
      since = reply.position;
    }
    return false;
  }

  /**
   * Whether every watched record that expired after a time still exists. GC leaves no trace of an
   * expiry. A replica's closed timestamp bounds the GC thresholds of all replicas of its token.
   */
  async retainsExpiriesSince(timeMs: number): Promise<boolean> {
    const { ring, tokens } = this.#context;
    const reply = await this.#ask({ operation: 'read-seals' });
    if (reply?.outcome !== 'floors') return false;
    const closed = GcThresholds.fromBytes(reply.floors);
    const watched = ring.current.tokensHeld(this.node).common(tokens).tokens();
    return watched.every((token) => clockToMs(closed.of(token)) <= timeMs);
  }

  /** @returns the delay before the next poll. */
  async #poll(): Promise<number> {
    const { clock, core, onProgress, until } = this.#context;
    const { generation } = core;
    const since = this.#received;
    const reply = await this.#ask(this.#pollRequest(since));
    if (reply?.outcome !== 'changes') return retryMs;
    if (reply.isComplete) {
      for (const { key, version } of reply.changes) {
        const name = { mapKey: bytesToMapKey(key), version, since };
        core.hear(this.node, name, generation, clock.monotonicMs());
      }
    } else {
      this.#received = undefined;
      if (!(await this.#listAll())) return retryMs;
      onProgress();
      await until(() => core.isSettled(this.node));
    }
    this.#received = reply.position;
    onProgress();
    await until(() => core.unsettledOf(this.node) < unsettledMax);
    return reply.hasMore ? 0 : pollIntervalMs - (clock.monotonicMs() % pollIntervalMs);
  }

  /** Lists all of the replica's versions in the range. @returns whether that succeeded. */
  async #listAll(): Promise<boolean> {
    const { clock, core, hasEnded, onProgress, ring, tokens } = this.#context;
    const held = ring.current.tokensHeld(this.node).common(tokens).toBytes();
    const slice = { operation: 'read-slice', tokens: held, sent: held, groups: [] } as const;
    const limits = { limit: sliceKeys, bytesMax: sliceBytes } as const;
    const listed = new Set<string>();
    for (let remaining: KeyRange | undefined = this.#context.range; remaining !== undefined; ) {
      const { generation } = core;
      const request = { ...slice, ...limits, range: remaining, isReverse: false, isOutline: true };
      const reply: ReplicaReply | undefined = await this.#ask(request);
      if (reply?.outcome !== 'slice' || hasEnded()) return false;
      this.#isBlocked = reply.damaged.length > 0;
      if (this.#isBlocked) return false;
      for (const { key, record: outline } of reply.records.entries) {
        const name = { mapKey: bytesToMapKey(key), version: outline.version, outline };
        listed.add(name.mapKey);
        core.reportListed(this.node, name, generation, clock.monotonicMs());
      }
      onProgress();
      remaining = reply.last && rangeBehind(remaining, reply.last, false);
    }
    // An unlisted key may have been deleted and its tombstone collected.
    core.reportMissing(this.node, listed, clock.monotonicMs());
    return true;
  }

  #pollRequest(since: ChangePosition | undefined) {
    const { start: key, end } = this.#context.range;
    return { operation: 'watch', key, end, since, isPatient: true } as const;
  }

  #ask(request: ReplicaRequest): Promise<ReplicaReply | undefined> {
    const { clock, replicas, ring } = this.#context;
    if (!replicas.servesReads(this.node)) return Promise.resolve(undefined);
    const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
    const { epoch } = ring.current;
    return new Promise((resolve) => {
      replicas.clientOf(this.node).send({ ...request, epoch }, deadlineMs, resolve);
    });
  }

  #sleep(delayMs: number): Promise<void> {
    return sleep(this.#context.clock, delayMs);
  }
}
