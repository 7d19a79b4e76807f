import { QuorateError } from '../../base/quorate-error.ts';

const mebibyte = 1024 * 1024;
/** Limit on the keys tracked by all feeds. */
const keysMax = 500_000;
/** The quota's share of the node's memory. */
const memoryShare = 1 / 5;
/**
 * The load, relative to the quota, up to which memory is reserved, a new feed may grow, and a running
 * feed may grow. The steps let whatever was admitted earlier outlast a full quota.
 */
const loadMax = { reserving: 0.9, starting: 1, running: 1.15 };
/** The heap that an open stream and an empty feed use. */
export const watcherBytes = 14 * 1024;
export const emptyFeedBytes = 16 * 1024;

/** The size of a feed. */
export interface FeedSize {
  readonly keys: number;
  readonly bytes: number;
  /** Whether a watcher has joined it. Until then it is still learning its keys. */
  readonly isEstablished: boolean;
}

/**
 * Limits the memory of a node's feeds and watchers, apart from undelivered events. Fixed costs are
 * reserved in advance. Feeds grow with the data, so they are measured, and ended if they do not fit.
 */
export class WatchStateQuota {
  readonly #node: string;
  readonly #bytesMax: number;
  #reservedBytes = 0;
  /** Totals of the last measurement. */
  #feedBytes = 0;
  #keys = 0;

  /** @param memoryBytes see NodeContext. */
  constructor(node: string, memoryBytes = Number.POSITIVE_INFINITY) {
    this.#node = node;
    this.#bytesMax = memoryBytes * memoryShare;
  }

  /** @returns whether the bytes fit. If not, nothing is charged. */
  reserve(bytes: number): boolean {
    const fits =
      this.#reservedBytes + this.#feedBytes + bytes <= this.#bytesMax * loadMax.reserving;
    if (fits) this.#reservedBytes += bytes;
    return fits;
  }

  release(bytes: number): void {
    this.#reservedBytes -= bytes;
  }

  /** Measures all feeds. @returns the feed to end if they do not fit; a new one is preferred. */
  measure<Feed extends FeedSize>(feeds: readonly Feed[]): Feed | undefined {
    this.#feedBytes = feeds.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#keys = feeds.reduce((sum, { keys }) => sum + keys, 0);
    const load = (this.#reservedBytes + this.#feedBytes) / this.#bytesMax;
    if (load <= loadMax.starting && this.#keys <= keysMax) return undefined;
    const largest = feeds.toSorted((left, right) => right.bytes - left.bytes);
    const starting = largest.find(({ isEstablished, keys }) => !isEstablished && keys > 0);
    return starting ?? (load > loadMax.running || this.#keys > keysMax ? largest[0] : undefined);
  }

  /** The error for a watch that does not fit. It is retryable unless its feed alone is too large. */
  refusal({ keys, bytes }: Omit<FeedSize, 'isEstablished'> = { keys: 0, bytes: 0 }): QuorateError {
    const quota = `${Math.round(this.#bytesMax / mebibyte)} MiB`;
    if (keys > keysMax) {
      const message = `there are more than ${keysMax} keys under this prefix, which is the most that a node can watch: watch a longer prefix`;
      return QuorateError.invalid('prefix', message);
    }
    if (bytes > this.#bytesMax * loadMax.reserving) {
      const message = `there are at least ${keys} keys under this prefix, which exceed the ${quota} that ${this.#node} has for watches: watch a longer prefix, or give the node more memory`;
      return QuorateError.invalid('prefix', message);
    }
    const limit = this.#keys > keysMax ? `${keysMax} watched keys` : `${quota} for watches`;
    const message = `${this.#node} has reached its limit of ${limit}: use another node, or watch fewer keys`;
    return QuorateError.overloaded({}, message);
  }
}
