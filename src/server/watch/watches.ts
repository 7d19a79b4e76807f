import { bytesToMapKey } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { Semaphore } from '../../base/semaphore.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { WatchEvents, WatchQuery } from '../../model/range-request.ts';
import type { RingKeeper } from '../../model/ring.ts';
import type { Timer } from '../../runtime/clock.ts';
import { memoryBudget } from '../../runtime/resource-limits.ts';
import type { WatchComponents } from './feed-context.ts';
import { SendPacer } from './send-pacer.ts';
import { heldBytesMax, WatchBufferQuota } from './watch-buffer-quota.ts';
import { emptyFeedBytes, WatchStateQuota, watcherBytes } from './watch-state-quota.ts';
import { type RangeContext, WatchedRange } from './watched-range.ts';
import { Watcher } from './watcher.ts';

/** The dependencies of {@link Watches}. */
export interface WatchesContext extends WatchComponents {
  readonly ring: RingKeeper;
}

const watchersMax = 10_000;
const rangesMax = 1_000;
const sendingBytesMax = 64 * 1024 * 1024;
const resyncsMax = 2;
const resumesMax = 32;
const lingerMs = 10_000;
const checkEveryMs = 500;

/**
 * All watches on this node, and their limits. Watchers of the same range share a feed, which
 * outlives the last of them briefly because most clients reconnect.
 */
export class Watches {
  readonly #context: RangeContext;
  readonly #ranges = new Map<string, WatchedRange>();
  readonly #quota: WatchBufferQuota;
  readonly #state: WatchStateQuota;
  #open = 0;
  readonly #lingerTimers = new Set<Timer>();
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(context: WatchesContext) {
    const { clock, memoryBytes } = context;
    this.#context = {
      ...context,
      pacer: new SendPacer(clock, memoryBudget(sendingBytesMax, memoryBytes)),
      resyncs: new Semaphore(resyncsMax),
      resumes: new Semaphore(resumesMax),
      enforceLimits: () => this.#enforceLimits(),
      reserve: (bytes) => this.#state.reserve(bytes),
      release: (bytes) => this.#state.release(bytes),
    };
    this.#quota = new WatchBufferQuota(memoryBudget(heldBytesMax, memoryBytes));
    this.#state = new WatchStateQuota(context.node, memoryBytes);
    context.ring.onChange((ring, before) => {
      if (ring.lastMove === before.lastMove) return;
      for (const { feed } of this.#ranges.values()) feed.followRing();
    });
  }

  /** The number of open watches. */
  get count(): number {
    return this.#open;
  }

  /**
   * Streams changes until the client disconnects or the node stops.
   *
   * @param onCancel receives a callback that ends the watch.
   * @param mayResume whether to keep the feed for a while after its last watcher has left.
   * @throws QuorateError INVALID_ARGUMENT, OVERLOADED; NODE_NOT_READY or NOT_ENOUGH_REPLICAS if the
   * client should resume at another node.
   */
  async *watch(
    query: WatchQuery,
    onCancel?: (cancel: () => void) => void,
    mayResume = true,
  ): AsyncIterable<WatchEvents> {
    const range = this.#rangeOf(query.range);
    const watcher = new Watcher(this.#quota, this.#context.pacer);
    onCancel?.(() => watcher.end());
    this.#open++;
    let delivered = query.position;
    try {
      range.add(watcher, query);
      for (;;) {
        if (watcher.isOverrun) range.recover(watcher, delivered);
        const events = await watcher.next();
        delivered = events?.position ?? delivered;
        if (events !== undefined) yield events;
        else if (watcher.isOver) break;
      }
    } catch (error: unknown) {
      if (range.rollbackFor(delivered).length === 0) throw error;
    } finally {
      this.#open--;
      this.#state.release(watcherBytes);
      watcher.close();
      range.remove(watcher);
      if (range.isIdle) this.#endLater(range, mayResume ? lingerMs : 0);
    }
    // This bypasses the buffer, which an overflow or an error discards while the client keeps its position.
    yield* range.rollbackFor(delivered);
  }

  /** Ends all watches with a final position, so that their clients resume at other nodes. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const timer of this.#lingerTimers) timer.cancel();
    for (const range of this.#ranges.values()) range.finish();
    this.#ranges.clear();
  }

  /** Admits one more watcher of a range. */
  #rangeOf(range: KeyRange): WatchedRange {
    if (this.#isStopped) throw this.#notReady();
    const { start, end } = range;
    const name = `${bytesToMapKey(start)} ${end === undefined ? '' : bytesToMapKey(end)}`;
    const known = this.#ranges.get(name);
    const { node } = this.#context;
    const isFull = known === undefined && this.#ranges.size >= rangesMax && !this.#endIdle();
    if (isFull || this.#open >= watchersMax) {
      throw QuorateError.overloaded(
        { watches: this.#open, ranges: this.#ranges.size },
        `${node} has reached its limit with ${this.#open} watches of ${this.#ranges.size} different keys or prefixes: use another node, or watch a common prefix`,
      );
    }
    while (!this.#state.reserve(watcherBytes + (known === undefined ? emptyFeedBytes : 0))) {
      if (!this.#endIdle(known)) throw this.#state.refusal();
      this.#measure();
    }
    const watched = known ?? new WatchedRange(this.#context, range, name);
    this.#ranges.set(name, watched);
    this.#timer ??= this.#context.clock.schedule(checkEveryMs, () => this.#check());
    return watched;
  }

  /** Checks health and the limits periodically while any range exists. */
  #check(): void {
    this.#timer = undefined;
    for (const range of this.#ranges.values()) {
      // A key has returned to an earlier state, which events cannot express. The watches end with a
      // position that makes their clients start over.
      if (range.feed.isRolledBack) this.#end(range);
      else range.check();
    }
    this.#enforceLimits();
    if (this.#ranges.size === 0) return;
    this.#timer = this.#context.clock.schedule(checkEveryMs, () => this.#check());
  }

  /**
   * Ends ranges until the rest fit, unused ones first. A feed that calls this may end its own range, and
   * must check that before it continues. Ending a range only resolves promises, so no watch runs here.
   */
  #enforceLimits(): void {
    for (let range = this.#measure(); range !== undefined; range = this.#measure()) {
      if (!this.#endIdle()) this.#end(range, this.#state.refusal(range.feed));
    }
  }

  /** @returns the range to end, if they do not all fit. */
  #measure(): WatchedRange | undefined {
    const ranges = [...this.#ranges.values()];
    const feed = this.#state.measure(ranges.map((range) => range.feed));
    return feed && ranges.find((range) => range.feed === feed);
  }

  #end(range: WatchedRange, error?: QuorateError): void {
    this.#ranges.delete(range.name);
    this.#state.release(emptyFeedBytes);
    if (error === undefined) range.finish();
    else range.fail(error);
  }

  #endLater(range: WatchedRange, delayMs: number): void {
    if (this.#isStopped) return;
    const timer = this.#context.clock.schedule(delayMs, () => {
      this.#lingerTimers.delete(timer);
      if (range.isIdle && this.#ranges.get(range.name) === range) this.#end(range);
    });
    this.#lingerTimers.add(timer);
  }

  /** Evicts a range without watchers. @returns whether there was one. */
  #endIdle(except?: WatchedRange): boolean {
    const idle = [...this.#ranges.values()].find((range) => range.isIdle && range !== except);
    if (idle !== undefined) this.#end(idle);
    return idle !== undefined;
  }

  #notReady(): QuorateError {
    return new QuorateError('NODE_NOT_READY', { node: this.#context.node, mayHaveApplied: false });
  }
}
