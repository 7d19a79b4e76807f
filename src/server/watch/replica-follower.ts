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

/**
 * Follows what one replica stores in a range of keys. It asks what has changed since it last heard of it, and
 * the replica holds the question until there is something. The next question does not wait until what was named
 * is settled, but the position does. A replica whose changes were missed lists all its versions first.
 */
export interface FollowerContext extends NodeContext {
  readonly replicas: ReplicaDirectory;
  readonly range: KeyRange;
  /** Those that keys in the range can have. */
  readonly tokens: TokenSet;
  readonly core: FeedCore;
  /** Settles when a condition holds, or when the feed has ended. */
  readonly until: (condition: () => boolean) => Promise<void>;
  readonly hasEnded: () => boolean;
  /** Called when something was named, and when the position has changed. */
  readonly onNews: () => void;
}

/** Longer than a replica holds a question. */
const questionMsMax = 15_000;
const retryMs = 100;
const sliceKeys = 1_000;
const sliceBytes = 256 * 1024;
/**
 * What changes in this time shares an answer. All replicas are asked at the same moments, so that a majority names
 * the same versions at once.
 */
const askEveryMs = 20;
/** The next question waits while this many keys are not settled that the replica has named. */
const unsettledMax = 4_096;

export class ReplicaFollower {
  readonly node: string;
  readonly #context: FollowerContext;
  /** Up to where all changes were named. */
  #heard: ChangePosition | undefined;
  #isBlocked = false;

  constructor(context: FollowerContext, node: string) {
    this.#context = context;
    this.node = node;
  }

  /** Up to where all is settled; `undefined` while not all is known that the replica holds. */
  get position(): ChangePosition | undefined {
    return this.#heard && (this.#context.core.settledUpTo(this.node) ?? this.#heard);
  }

  /** Whether the replica cannot tell what it holds because a record is damaged. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Settles when the feed has ended. */
  async run(): Promise<void> {
    while (!this.#context.hasEnded()) await this.#rest(await this.#hearNext());
  }

  /**
   * Has all read again for a watcher that has changed since a position.
   *
   * @param watcher its generation.
   * @returns whether the replica could tell.
   */
  async catchUp(watcher: number, position: ChangePosition): Promise<boolean> {
    const { clock, core, hasEnded, onNews } = this.#context;
    for (let since = position; !hasEnded(); ) {
      const reply = await this.#ask({ ...this.#question(since), isPatient: false });
      if (reply?.outcome !== 'changes' || !reply.isComplete) return false;
      for (const { key } of reply.changes) {
        core.want(watcher, bytesToMapKey(key), clock.monotonicMs());
      }
      onNews();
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

  /** @returns how long to rest before the next question. */
  async #hearNext(): Promise<number> {
    const { clock, core, onNews, until } = this.#context;
    const { generation } = core;
    const since = this.#heard;
    const reply = await this.#ask(this.#question(since));
    if (reply?.outcome !== 'changes') return retryMs;
    if (reply.isComplete) {
      for (const { key, version } of reply.changes) {
        const name = { mapKey: bytesToMapKey(key), version, since };
        core.hear(this.node, name, generation, clock.monotonicMs());
      }
    } else {
      this.#heard = undefined;
      if (!(await this.#hearAll())) return retryMs;
      onNews();
      await until(() => core.isSettled(this.node));
    }
    this.#heard = reply.position;
    onNews();
    await until(() => core.unsettledOf(this.node) < unsettledMax);
    return reply.hasMore ? 0 : askEveryMs - (clock.monotonicMs() % askEveryMs);
  }

  /** Hears of all that the replica holds. @returns whether it could tell. */
  async #hearAll(): Promise<boolean> {
    const { clock, core, hasEnded, onNews, ring, tokens } = this.#context;
    const held = ring.current.tokensHeld(this.node).common(tokens).toBytes();
    const slice = { operation: 'read-slice', tokens: held, sent: held, groups: [] } as const;
    const limits = { limit: sliceKeys, bytesMax: sliceBytes } as const;
    const listed = new Set<string>();
    for (let rest: KeyRange | undefined = this.#context.range; rest !== undefined; ) {
      const { generation } = core;
      const request = { ...slice, ...limits, range: rest, isReverse: false, isOutline: true };
      const reply: ReplicaReply | undefined = await this.#ask(request);
      if (reply?.outcome !== 'slice' || hasEnded()) return false;
      this.#isBlocked = reply.damaged.length > 0;
      if (this.#isBlocked) return false;
      for (const { key, record: outline } of reply.records.entries) {
        const name = { mapKey: bytesToMapKey(key), version: outline.version, outline };
        listed.add(name.mapKey);
        core.hearListed(this.node, name, generation, clock.monotonicMs());
      }
      onNews();
      rest = reply.last && rangeBehind(rest, reply.last, false);
    }
    // What it does not hold may have been deleted, and the deletion forgotten.
    core.hearMissing(this.node, listed, clock.monotonicMs());
    return true;
  }

  #question(since: ChangePosition | undefined) {
    const { start: key, end } = this.#context.range;
    return { operation: 'watch', key, end, since, isPatient: true } as const;
  }

  #ask(request: ReplicaRequest): Promise<ReplicaReply | undefined> {
    const { clock, replicas, ring } = this.#context;
    if (!replicas.servesReads(this.node)) return Promise.resolve(undefined);
    const deadlineMs = clock.monotonicMs() + questionMsMax;
    const { epoch } = ring.current;
    return new Promise((resolve) => {
      replicas.clientOf(this.node).send({ ...request, epoch }, deadlineMs, resolve);
    });
  }

  #rest(delayMs: number): Promise<void> {
    return sleep(this.#context.clock, delayMs);
  }
}
