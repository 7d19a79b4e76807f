import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { KeyedResult, WatchEvents, WatchQuery } from '../../model/range-request.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Feed, type FeedContext } from './feed.ts';
import type { Generations } from './feed-core.ts';
import { decodePosition, encodePosition, type WatchPosition } from './watch-position.ts';
import type { Watcher } from './watcher.ts';

/** A change and the watchers that must receive it. */
interface Change {
  readonly change: KeyedResult;
  readonly audience: Generations;
}

/** Batching delay while more keys are pending. A lone change is not delayed by it. */
const lingerMs = 5;
/**
 * A message costs about 50 µs regardless of size. This caps delivery at half of the node's time.
 */
const flushMsPerWatcher = 0.1;
/** How long a majority may be unreachable before clients are sent to another node. */
const unreachableMsMax = 3_000;
/** Interval of position updates when there are no events. */
const positionEveryMs = 15_000;
const noPosition = new Uint8Array();

/** Delivers the changes of one key range's feed to all its watchers. */
export class WatchedRange {
  readonly name: string;
  readonly #clock: Clock;
  readonly #context: Omit<FeedContext, 'onChange'>;
  readonly #range: KeyRange;
  readonly #feed: Feed;
  readonly #watchers = new Set<Watcher>();
  #queued: Change[] = [];
  #isFlushScheduled = false;
  #flushedAtMs: number;
  #reachedAtMs: number;
  #isEnded = false;

  constructor(context: Omit<FeedContext, 'onChange'>, range: KeyRange, name: string) {
    this.name = name;
    this.#context = context;
    this.#clock = context.clock;
    this.#range = range;
    this.#flushedAtMs = this.#clock.monotonicMs();
    this.#reachedAtMs = this.#flushedAtMs;
    const onChange = (change: KeyedResult, audience: Generations) => {
      this.#queued.push({ change, audience });
      this.#scheduleFlush();
    };
    this.#feed = new Feed({ ...context, onChange }, range);
  }

  /** The number of live keys tracked. */
  get keys(): number {
    return this.#feed.keys;
  }

  get isIdle(): boolean {
    return this.#watchers.size === 0;
  }

  /**
   * Adds a watcher, which first receives the changes that it has missed.
   *
   * @throws QuorateError INVALID_ARGUMENT if the position is malformed or belongs to another range.
   */
  add(watcher: Watcher, { position, includesCurrent }: WatchQuery): void {
    const since = position && decodePosition(this.#range, position);
    this.#watchers.add(watcher);
    watcher.position = position ?? noPosition;
    this.#start(watcher, since, includesCurrent);
  }

  /** Resends the whole range to a watcher whose buffer overflowed. */
  restart(watcher: Watcher): void {
    watcher.isOverrun = false;
    this.#start(watcher, { places: new Map(), timeMs: 0 }, true);
  }

  remove(watcher: Watcher): void {
    this.#watchers.delete(watcher);
  }

  followRing(): void {
    this.#feed.followRing();
  }

  /** Ends the feed and its watches, with `error` if given. */
  end(error?: QuorateError): void {
    this.#isEnded = true;
    for (const watcher of this.#watchers) watcher.end(error);
    void this.#feed.end();
  }

  #start(watcher: Watcher, since: WatchPosition | undefined, includesCurrent: boolean): void {
    this.#begin(watcher, since, includesCurrent).catch((thrown: unknown) =>
      watcher.end(QuorateError.from(thrown)),
    );
  }

  async #begin(
    watcher: Watcher,
    since: WatchPosition | undefined,
    includesCurrent: boolean,
  ): Promise<void> {
    const feed = this.#feed;
    watcher.isCurrent = false;
    await feed.until(() => feed.isFollowing);
    let generation = feed.join();
    watcher.generation = generation;
    const isKnown = since !== undefined && (await feed.catchUp(generation, since));
    if (!isKnown && (includesCurrent || since !== undefined)) {
      this.#flush();
      if (since !== undefined) watcher.tell(events({ isRestart: true }));
      // The restart makes the client discard all earlier events.
      generation = feed.join();
      watcher.generation = generation;
      await this.#sendAll(watcher);
    }
    if (watcher.generation !== generation || watcher.isOverrun || this.#isEnded) return;
    this.#flush();
    watcher.isCurrent = true;
    watcher.tell(events({ position: this.#position(), isCurrent: true }));
  }

  /** Sends the current contents. Keys that change during the listing arrive as ordinary events. */
  async #sendAll(watcher: Watcher): Promise<void> {
    const { generation } = watcher;
    const query = { range: this.#range, level: 'QUORUM', limit: undefined } as const;
    const lists = this.#context.coordinator.list({ ...query, isKeysOnly: false, isReverse: false });
    for await (const listed of lists) {
      if (watcher.generation !== generation || watcher.isOver) return;
      const changes = this.#feed.reportListed(generation, listed);
      // Flush earlier changes first, to keep each key's events in order.
      this.#flush();
      if (changes.length > 0) watcher.tell(events({ changes }));
      await watcher.taken();
    }
    await this.#feed.settled(generation);
  }

  #position(): Uint8Array {
    return encodePosition(this.#range, this.#feed.position);
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    const throttleMs =
      this.#flushedAtMs + this.#watchers.size * flushMsPerWatcher - this.#clock.monotonicMs();
    this.#clock.schedule(Math.max(throttleMs, this.#feed.isIdle ? 0 : lingerMs), () => {
      this.#isFlushScheduled = false;
      if (this.#queued.length > 0) this.#flush();
    });
  }

  /** Delivers the queued changes. Up-to-date watchers that receive all of them share one object. */
  #flush(): void {
    const queued = this.#queued;
    this.#queued = [];
    this.#flushedAtMs = this.#clock.monotonicMs();
    const position = this.#position();
    const all = events({ changes: queued.map(({ change }) => change), position });
    for (const watcher of this.#watchers) {
      const { generation } = watcher;
      const own = queued.filter(
        ({ audience }) => audience.after < generation && generation <= audience.upTo,
      );
      if (own.length === 0 && !(watcher.isCurrent && queued.length === 0)) continue;
      if (own.length === queued.length && watcher.isCurrent) watcher.tell(all);
      else {
        const changes = own.map(({ change }) => change);
        watcher.tell(
          events({ changes, position: watcher.isCurrent ? position : watcher.position }),
        );
      }
    }
  }

  /**
   * Fails the watches if the range has been unreadable for too long, and refreshes idle positions.
   */
  check(): void {
    const nowMs = this.#clock.monotonicMs();
    const { replicas } = this.#context;
    const isReached = this.#feed.hasMajorities((node) => replicas.servesReads(node));
    const { blockingReplicas } = this.#feed;
    if (isReached && !this.#feed.isStalled && blockingReplicas.length === 0)
      this.#reachedAtMs = nowMs;
    if (nowMs > this.#reachedAtMs + unreachableMsMax) {
      const message =
        blockingReplicas.length === 0
          ? `${this.#context.node} cannot read the watched keys: resume the watch at another node`
          : `corrupt records on ${blockingReplicas.join(' and ')} block this watch until they are repaired: see quorate status`;
      const error = new QuorateError('NOT_ENOUGH_REPLICAS', { mayHaveApplied: false }, message);
      for (const watcher of this.#watchers) watcher.end(error);
    }
    if (nowMs > this.#flushedAtMs + positionEveryMs) this.#flush();
  }
}

function events(fields: Partial<WatchEvents>): WatchEvents {
  return { changes: [], position: noPosition, isCurrent: false, isRestart: false, ...fields };
}
