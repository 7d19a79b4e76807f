import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { KeyedResult, WatchEvents, WatchQuery } from '../../model/range-request.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Feed, type FeedContext } from './feed.ts';
import type { Generations } from './feed-core.ts';
import { decodePosition, encodePosition, type WatchPosition } from './watch-position.ts';
import type { Watcher } from './watcher.ts';

/** What was found, and whom it is news for. */
interface Change {
  readonly change: KeyedResult;
  readonly audience: Generations;
}

/** A single change is told at once. If more has been named, what is read in this time is told together. */
const gatherMs = 5;
/** A message costs the node some 50 µs, whatever is in it. They should take half of its time at most. */
const tellMsPerWatcher = 0.1;
/** How long a majority may be out of reach before the clients are to go on elsewhere. */
const unreachableMsMax = 3_000;
/** How often a watcher learns of a new position if there is no news. */
const positionEveryMs = 15_000;
const noPosition = new Uint8Array();

/** A range of keys that somebody watches: brings what its feed finds to the watchers. */
export class WatchedRange {
  readonly name: string;
  readonly #clock: Clock;
  readonly #context: Omit<FeedContext, 'onChange'>;
  readonly #range: KeyRange;
  readonly #feed: Feed;
  readonly #watchers = new Set<Watcher>();
  #untold: Change[] = [];
  #isTelling = false;
  #toldAtMs: number;
  #reachedAtMs: number;
  #isEnded = false;

  constructor(context: Omit<FeedContext, 'onChange'>, range: KeyRange, name: string) {
    this.name = name;
    this.#context = context;
    this.#clock = context.clock;
    this.#range = range;
    this.#toldAtMs = this.#clock.monotonicMs();
    this.#reachedAtMs = this.#toldAtMs;
    const onChange = (change: KeyedResult, audience: Generations) => {
      this.#untold.push({ change, audience });
      this.#tellSoon();
    };
    this.#feed = new Feed({ ...context, onChange }, range);
  }

  /** How many keys it has to remember. */
  get keys(): number {
    return this.#feed.keys;
  }

  /** Whether nobody watches. */
  get isIdle(): boolean {
    return this.#watchers.size === 0;
  }

  /**
   * Begins to tell a watcher what changes, and first what it has missed.
   *
   * @throws QuorateError INVALID_ARGUMENT for a position that comes from elsewhere.
   */
  add(watcher: Watcher, { position, includesCurrent }: WatchQuery): void {
    const since = position && decodePosition(this.#range, position);
    this.#watchers.add(watcher);
    watcher.position = position ?? noPosition;
    this.#start(watcher, since, includesCurrent);
  }

  /** Sends everything anew to a watcher that was too slow. */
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

  /** Ends the feed and its watches, with an error if the clients are to go on elsewhere. */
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
      this.#tell();
      if (since !== undefined) watcher.tell(news({ isRestart: true }));
      // Whatever it was told before that is forgotten.
      generation = feed.join();
      watcher.generation = generation;
      await this.#sendAll(watcher);
    }
    if (watcher.generation !== generation || watcher.isOverrun || this.#isEnded) return;
    this.#tell();
    watcher.isCurrent = true;
    watcher.tell(news({ position: this.#position(), isCurrent: true }));
  }

  /** Sends what is there now, except what has changed while it was read: that is told like any change. */
  async #sendAll(watcher: Watcher): Promise<void> {
    const { generation } = watcher;
    const query = { range: this.#range, level: 'QUORUM', limit: undefined } as const;
    const lists = this.#context.coordinator.list({ ...query, isKeysOnly: false, isReverse: false });
    for await (const listed of lists) {
      if (watcher.generation !== generation || watcher.isOver) return;
      const changes = this.#feed.hearListed(generation, listed);
      // What everybody was told before comes first, or this could take it back.
      this.#tell();
      if (changes.length > 0) watcher.tell(news({ changes }));
      await watcher.taken();
    }
    await this.#feed.settled(generation);
  }

  #position(): Uint8Array {
    return encodePosition(this.#range, this.#feed.position);
  }

  #tellSoon(): void {
    if (this.#isTelling) return;
    this.#isTelling = true;
    const restMs =
      this.#toldAtMs + this.#watchers.size * tellMsPerWatcher - this.#clock.monotonicMs();
    this.#clock.schedule(Math.max(restMs, this.#feed.isIdle ? 0 : gatherMs), () => {
      this.#isTelling = false;
      if (this.#untold.length > 0) this.#tell();
    });
  }

  /** Tells each watcher what is news for it; those who get the same share one object. */
  #tell(): void {
    const untold = this.#untold;
    this.#untold = [];
    this.#toldAtMs = this.#clock.monotonicMs();
    const position = this.#position();
    const all = news({ changes: untold.map(({ change }) => change), position });
    for (const watcher of this.#watchers) {
      const { generation } = watcher;
      const own = untold.filter(
        ({ audience }) => audience.after < generation && generation <= audience.upTo,
      );
      if (own.length === 0 && !(watcher.isCurrent && untold.length === 0)) continue;
      if (own.length === untold.length && watcher.isCurrent) watcher.tell(all);
      else {
        const changes = own.map(({ change }) => change);
        watcher.tell(news({ changes, position: watcher.isCurrent ? position : watcher.position }));
      }
    }
  }

  /** Looks whether enough replicas can be reached, and whether positions are getting old. */
  check(): void {
    const nowMs = this.#clock.monotonicMs();
    const { replicas } = this.#context;
    const isReached = this.#feed.hasMajorities((node) => replicas.servesReads(node));
    const { heldUpBy } = this.#feed;
    if (isReached && !this.#feed.isStalled && heldUpBy.length === 0) this.#reachedAtMs = nowMs;
    if (nowMs > this.#reachedAtMs + unreachableMsMax) {
      const sentence =
        heldUpBy.length === 0
          ? `${this.#context.node} cannot read what is watched now: go on at another node`
          : `${heldUpBy.join(' and ')} have damaged records of what is watched, and cannot tell what is there until these are healed: see quorate status`;
      const error = new QuorateError('NOT_ENOUGH_REPLICAS', { mayHaveApplied: false }, sentence);
      for (const watcher of this.#watchers) watcher.end(error);
    }
    if (nowMs > this.#toldAtMs + positionEveryMs) this.#tell();
  }
}

function news(told: Partial<WatchEvents>): WatchEvents {
  return { changes: [], position: noPosition, isCurrent: false, isRestart: false, ...told };
}
