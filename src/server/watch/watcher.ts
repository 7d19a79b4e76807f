import { bytesToMapKey } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { KeyedResult, WatchEvents } from '../../model/range-request.ts';
import { recordBytes } from '../../model/versioned-value.ts';
import type { WatchBufferQuota } from './watch-buffer-quota.ts';

/**
 * What a client that watches has not taken yet. One that reads fast gets the news as the feed tells them,
 * the same objects as everybody else. For a slow one only the newest of each key is kept, and if that is
 * too much, nothing: then everything is sent anew.
 */
export class Watcher {
  /** See FeedCore; 0 until it has joined. */
  generation = 0;
  /** Whether it has everything up to the position of the feed. */
  isCurrent = false;
  /** Where it began, for as long as it is not current. */
  position: Uint8Array = new Uint8Array();
  /** Whether it was too slow, and has to begin anew. */
  isOverrun = false;
  #waiting: WatchEvents | undefined;
  /** By key what of the waiting changes is the newest, once there was more than one piece of news. */
  #newest: Map<string, KeyedResult> | undefined;
  #bytes = 0;
  /** What the client is taking, as it is held. */
  #sending: object | undefined;
  readonly #untaken: WatchBufferQuota;
  #isOver = false;
  #error: QuorateError | undefined;
  #wake: (() => void) | undefined;
  #onTaken: (() => void) | undefined;

  constructor(untaken: WatchBufferQuota) {
    this.#untaken = untaken;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  tell(news: WatchEvents): void {
    if (this.#isOver || this.isOverrun) return;
    if (news.isRestart) this.#drop();
    const before = this.#waiting;
    if (before === undefined) this.#waiting = news;
    else {
      this.#untaken.release(this.#held);
      this.#newest ??= this.#merge(new Map(), before.changes);
      this.#merge(this.#newest, news.changes);
      this.#waiting = {
        changes: [],
        position: news.position,
        isCurrent: before.isCurrent || news.isCurrent,
        isRestart: before.isRestart || news.isRestart,
      };
    }
    const measure = () => (this.#newest === undefined ? bytesOf(news.changes) : this.#bytes);
    const hasCapacity = this.#untaken.hold(this.#held ?? news, measure);
    if (this.#bytes > waitingBytesMax) this.#overrun();
    else if (!hasCapacity) this.end(QuorateError.overloaded({}, noRoomSentence));
    this.#wake?.();
  }

  /** Ends the watch, with an error if the client is to go on elsewhere. */
  end(error?: QuorateError): void {
    this.#isOver = true;
    this.#error ??= error;
    this.#drop();
    this.#wake?.();
  }

  /** Ends the watch of a client that takes nothing any more. */
  close(): void {
    this.end();
    this.#untaken.release(this.#sending);
    this.#sending = undefined;
  }

  /** Settles when the client has taken everything, or is gone. */
  taken(): Promise<void> {
    if (this.#waiting === undefined || this.#isOver) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onTaken = resolve;
    });
  }

  /**
   * The next news; `undefined` once the watch has ended, or the client is overrun.
   *
   * @throws QuorateError what it was ended with.
   */
  async next(): Promise<WatchEvents | undefined> {
    this.#untaken.release(this.#sending);
    this.#sending = undefined;
    while (this.#waiting === undefined && !this.#isOver && !this.isOverrun) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#error !== undefined) throw this.#error;
    if (this.#isOver) return undefined;
    this.#sending = this.#held;
    return this.#take();
  }

  /** By what the waiting news are counted. */
  get #held(): object | undefined {
    return this.#newest ?? this.#waiting;
  }

  #drop(): void {
    this.#untaken.release(this.#held);
    this.#take();
  }

  #take(): WatchEvents | undefined {
    const waiting = this.#waiting;
    const newest = this.#newest;
    this.#waiting = undefined;
    this.#newest = undefined;
    this.#bytes = 0;
    this.#onTaken?.();
    return waiting && newest ? { ...waiting, changes: [...newest.values()] } : waiting;
  }

  #merge(newest: Map<string, KeyedResult>, changes: readonly KeyedResult[]) {
    for (const change of changes) {
      const mapKey = bytesToMapKey(change.key);
      const before = newest.get(mapKey);
      if (before !== undefined) this.#bytes -= recordBytes(before.key, before.record);
      this.#bytes += recordBytes(change.key, change.record);
      newest.set(mapKey, change);
    }
    return newest;
  }

  #overrun(): void {
    this.#drop();
    this.isOverrun = true;
  }
}

function bytesOf(changes: readonly KeyedResult[]): number {
  return changes.reduce((sum, { key, record }) => sum + recordBytes(key, record), 0);
}

const waitingBytesMax = 8 * 1024 * 1024;
const noRoomSentence =
  'Clients that watch here and do not read take up the room for news: go on at another node';
