import { bytesToMapKey } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyRange } from '../../model/key-range.ts';
import type { WatchEvents, WatchQuery } from '../../model/range-request.ts';
import type { RingKeeper } from '../../model/ring.ts';
import type { Timer } from '../../runtime/clock.ts';
import { memoryBudget } from '../../runtime/resource-limits.ts';
import type { FeedContext } from './feed.ts';
import { heldBytesMax, WatchBufferQuota } from './watch-buffer-quota.ts';
import { WatchedRange } from './watched-range.ts';
import { Watcher } from './watcher.ts';

/** The dependencies of {@link Watches}. */
export interface WatchesContext extends Omit<FeedContext, 'onChange'> {
  readonly ring: RingKeeper;
  readonly memoryBytes?: number;
}

const watchersMax = 10_000;
const rangesMax = 1_000;
const lingerMs = 10_000;
const checkEveryMs = 500;
/** Limit on the keys tracked by all feeds, at about 200 bytes each. */
const keysMax = 500_000;

/**
 * All watches on this node. Watchers of the same range share a feed, which outlives the last of
 * them briefly because most clients reconnect.
 */
export class Watches {
  readonly #context: WatchesContext;
  readonly #ranges = new Map<string, WatchedRange>();
  readonly #quota: WatchBufferQuota;
  #open = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(context: WatchesContext) {
    this.#context = context;
    this.#quota = new WatchBufferQuota(memoryBudget(heldBytesMax, context.memoryBytes));
    context.ring.onChange((ring, before) => {
      if (ring.lastMove === before.lastMove) return;
      for (const range of this.#ranges.values()) range.followRing();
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
   * @throws QuorateError INVALID_ARGUMENT, OVERLOADED; NODE_NOT_READY or NOT_ENOUGH_REPLICAS if the
   * client should resume at another node.
   */
  async *watch(
    query: WatchQuery,
    onCancel?: (cancel: () => void) => void,
  ): AsyncIterable<WatchEvents> {
    const range = this.#rangeOf(query.range);
    const watcher = new Watcher(this.#quota);
    onCancel?.(() => watcher.end());
    this.#open++;
    try {
      range.add(watcher, query);
      for (;;) {
        if (watcher.isOverrun) range.restart(watcher);
        const events = await watcher.next();
        if (events !== undefined) yield events;
        else if (watcher.isOver) return;
      }
    } finally {
      this.#open--;
      watcher.close();
      range.remove(watcher);
      if (range.isIdle) this.#endLater(range);
    }
  }

  /** Ends all watches, so that their clients resume at other nodes. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const range of this.#ranges.values()) range.end();
    this.#ranges.clear();
  }

  #rangeOf(range: KeyRange): WatchedRange {
    if (this.#isStopped) throw this.#notReady();
    const { start, end } = range;
    const name = `${bytesToMapKey(start)} ${end === undefined ? '' : bytesToMapKey(end)}`;
    const known = this.#ranges.get(name);
    const isFull = known === undefined && this.#ranges.size >= rangesMax && !this.#endIdle();
    if (isFull || this.#open >= watchersMax) {
      throw QuorateError.overloaded(
        { watches: this.#open, ranges: this.#ranges.size },
        `${this.#context.node} has reached its limit with ${this.#open} watches of ${this.#ranges.size} different keys or prefixes: use another node, or watch a common prefix`,
      );
    }
    const watched = known ?? new WatchedRange(this.#context, range, name);
    this.#ranges.set(name, watched);
    this.#timer ??= this.#context.clock.schedule(checkEveryMs, () => this.#check());
    return watched;
  }

  /** Checks health and the key limit periodically while any range exists. */
  #check(): void {
    const ranges = [...this.#ranges.values()];
    this.#timer = undefined;
    for (const range of ranges) range.check();
    const keys = ranges.reduce((sum, range) => sum + range.keys, 0);
    if (keys > keysMax) this.#endLargest(ranges);
    if (this.#ranges.size === 0) return;
    this.#timer = this.#context.clock.schedule(checkEveryMs, () => this.#check());
  }

  #endLargest(ranges: readonly WatchedRange[]): void {
    const largest = ranges.reduce((most, range) => (range.keys > most.keys ? range : most));
    const message = `there are ${largest.keys} keys under this prefix, and a node can watch ${keysMax}: watch a longer prefix`;
    this.#end(largest, QuorateError.invalid('prefix', message));
  }

  #end(range: WatchedRange, error?: QuorateError): void {
    this.#ranges.delete(range.name);
    range.end(error);
  }

  #endLater(range: WatchedRange): void {
    this.#context.clock.schedule(lingerMs, () => {
      if (range.isIdle && this.#ranges.get(range.name) === range) this.#end(range);
    });
  }

  /** Evicts a range without watchers. @returns whether there was one. */
  #endIdle(): boolean {
    const idle = [...this.#ranges.values()].find(({ isIdle }) => isIdle);
    if (idle !== undefined) this.#end(idle);
    return idle !== undefined;
  }

  #notReady(): QuorateError {
    return new QuorateError('NODE_NOT_READY', { node: this.#context.node, mayHaveApplied: false });
  }
}
