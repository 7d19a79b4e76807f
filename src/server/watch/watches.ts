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

/**
 * All that clients watch at this node. Those who watch the same keys share a feed, which lives on for a
 * while after the last of them, since most come back.
 */
export interface WatchesContext extends Omit<FeedContext, 'onChange'> {
  readonly ring: RingKeeper;
  readonly memoryBytes?: number;
}

const watchersMax = 10_000;
const rangesMax = 1_000;
const lingerMs = 10_000;
const checkEveryMs = 500;
/** How many keys all feeds remember; each takes some 200 bytes. */
const keysMax = 500_000;

export class Watches {
  readonly #context: WatchesContext;
  readonly #ranges = new Map<string, WatchedRange>();
  readonly #untaken: WatchBufferQuota;
  #open = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(context: WatchesContext) {
    this.#context = context;
    this.#untaken = new WatchBufferQuota(memoryBudget(heldBytesMax, context.memoryBytes));
    context.ring.onChange((ring, before) => {
      if (ring.lastMove === before.lastMove) return;
      for (const range of this.#ranges.values()) range.followRing();
    });
  }

  /** How many clients watch. */
  get count(): number {
    return this.#open;
  }

  /**
   * Tells what changes, until the client is gone or the node stops.
   *
   * @param onCancel receives a callback that ends the watch.
   * @throws QuorateError INVALID_ARGUMENT, OVERLOADED; NODE_NOT_READY or NOT_ENOUGH_REPLICAS when the client
   * is to go on at another node.
   */
  async *watch(
    query: WatchQuery,
    onCancel?: (cancel: () => void) => void,
  ): AsyncIterable<WatchEvents> {
    const range = this.#rangeOf(query.range);
    const watcher = new Watcher(this.#untaken);
    onCancel?.(() => watcher.end());
    this.#open++;
    try {
      range.add(watcher, query);
      for (;;) {
        if (watcher.isOverrun) range.restart(watcher);
        const news = await watcher.next();
        if (news !== undefined) yield news;
        else if (watcher.isOver) return;
      }
    } finally {
      this.#open--;
      watcher.close();
      range.remove(watcher);
      if (range.isIdle) this.#endLater(range);
    }
  }

  /** Ends all watches, so that their clients go on at other nodes. */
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
        `${this.#context.node} has ${this.#open} watches of ${this.#ranges.size} different keys or prefixes, and takes no more: use another node, or watch a common prefix`,
      );
    }
    const watched = known ?? new WatchedRange(this.#context, range, name);
    this.#ranges.set(name, watched);
    this.#timer ??= this.#context.clock.schedule(checkEveryMs, () => this.#check());
    return watched;
  }

  /** Looks after all ranges for as long as there are some. */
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
    const sentence = `there are ${largest.keys} keys under this prefix, and a node can watch ${keysMax}: watch a longer prefix`;
    this.#end(largest, QuorateError.invalid('prefix', sentence));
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

  /** Makes room for another range. @returns whether there was one that nobody watches. */
  #endIdle(): boolean {
    const idle = [...this.#ranges.values()].find(({ isIdle }) => isIdle);
    if (idle !== undefined) this.#end(idle);
    return idle !== undefined;
  }

  #notReady(): QuorateError {
    return new QuorateError('NODE_NOT_READY', { node: this.#context.node, mayHaveApplied: false });
  }
}
