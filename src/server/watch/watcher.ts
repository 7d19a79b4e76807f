import { bytesToMapKey } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { PackedRecord } from '../../model/packed-records.ts';
import type { KeyedResult, WatchEvents } from '../../model/range-request.ts';
import { recordBytes } from '../../model/versioned-value.ts';
import type { SendPacer } from './send-pacer.ts';
import { WatchBacklog } from './watch-backlog.ts';
import type { WatchBufferQuota } from './watch-buffer-quota.ts';

/**
 * Buffers the undelivered events of one client. A fast client receives the same batch objects as
 * the other watchers. For a slow client, events are coalesced to the newest per key. If even those
 * exceed the limit, the buffer is dropped, and the watch resumes (see {@link canResume}) or is sent the
 * whole range again, as a **snapshot**. An overflow during a snapshot would only recur, so the buffer then
 * becomes a {@link WatchBacklog}: the changed keys without their values, which are read again later.
 *
 * WatchedRange passes changes through {@link admit} and then to {@link tell}. The client's stream takes
 * them with {@link next}.
 */
export class Watcher {
  /** Identifies the watcher in its feed, and changes with each resume or restart; 0 until it has joined. */
  generation = 0;
  /** Whether the watcher has caught up with the feed. */
  isCurrent = false;
  /** The position at which the watcher started or resumed. It is reported until the watcher has caught up. */
  position: Uint8Array = new Uint8Array();
  /** How many of its range's queued changes the watcher has been offered. */
  offered = 0;
  /** Whether the buffer overflowed, so that the watch must resume or restart. */
  isOverrun = false;
  /**
   * Whether the watch may resume after its last overflow. A resume reports deletions; a restart does not.
   * An overflow that only {@link changeObjectBytes} causes must not force a restart, because the changes
   * themselves are small. The client must also have been told that it had caught up: its position
   * does not advance until then, so a second resume would repeat the first.
   */
  canResume = false;
  /** Whether the range's current contents are being sent. */
  isInSnapshot = false;
  /** The watchers of the same range, this one included. They share the objects of their changes. */
  siblings: { readonly size: number } = { size: 1 };
  #backlog: WatchBacklog | undefined;
  #waiting: WatchEvents | undefined;
  /** The newest change per key, once more than one batch is waiting. */
  #newest: Map<string, KeyedResult> | undefined;
  #bytes = 0;
  /** The quota entry of the batch being sent. */
  #sending: object | undefined;
  #onSent: (() => void) | undefined;
  readonly #quota: WatchBufferQuota;
  readonly #pacer: SendPacer;
  #isOver = false;
  #error: QuorateError | undefined;
  #wake: (() => void) | undefined;
  /** After a restart, the abandoned catch-up may still be waiting beside the new one. */
  readonly #onTaken: (() => void)[] = [];

  constructor(quota: WatchBufferQuota, pacer: SendPacer) {
    this.#quota = quota;
    this.#pacer = pacer;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get backlog(): WatchBacklog | undefined {
    return this.#backlog;
  }

  /**
   * Moves live changes to the backlog, if there is one.
   *
   * @param own later results that were read for this watcher, which are never postponed.
   * @returns the changes to send now.
   */
  admit(live: readonly KeyedResult[], own: readonly KeyedResult[] = []): readonly KeyedResult[] {
    const backlog = this.#backlog;
    if (backlog === undefined) return own.length === 0 ? live : [...live, ...own];
    const changes = [...live.filter((change) => !backlog.defer(change)), ...own];
    for (const { key } of changes) backlog.delete(bytesToMapKey(key));
    this.#holdBacklog(backlog);
    return changes;
  }

  /** Returns to buffering changes with their values. */
  dropBacklog(): void {
    this.#quota.release(this.#backlog);
    this.#backlog = undefined;
  }

  /**
   * Buffers events. They are ignored if the watch has ended, or has overflowed and not yet recovered.
   * Ends the watch with OVERLOADED if the node's buffer quota is full.
   */
  tell(events: WatchEvents): void {
    if (this.#isOver || this.isOverrun) return;
    if (events.isRestart) this.#drop();
    const before = this.#waiting;
    if (before === undefined) this.#waiting = events;
    else {
      this.#quota.release(this.#held);
      this.#newest ??= this.#merge(new Map(), before.changes);
      this.#merge(this.#newest, events.changes);
      this.#waiting = {
        changes: [],
        position: events.position,
        isCurrent: before.isCurrent || events.isCurrent,
        isRestart: before.isRestart || events.isRestart,
      };
    }
    const objectBytes = (this.#newest?.size ?? 0) * changeObjectBytes;
    const heldBytes = this.#bytes + Math.ceil(objectBytes / Math.max(1, this.siblings.size));
    const measure = () => (this.#newest === undefined ? bytesOf(events.changes) : heldBytes);
    const hasCapacity = this.#quota.hold(this.#held ?? events, measure);
    if (this.#bytes + objectBytes > waitingBytesMax) this.#overrun();
    else if (!hasCapacity) this.end(QuorateError.overloaded({}, quotaExceededMessage));
    this.#wake?.();
  }

  /** Ends the watch. If `error` is given, {@link next} throws it. */
  end(error?: QuorateError): void {
    this.#isOver = true;
    this.#error ??= error;
    this.#drop();
    this.#wake?.();
  }

  /** Ends the watch once the waiting events have been delivered. */
  finish(): void {
    this.#isOver = true;
    this.#wake?.();
  }

  /** Ends the watch and also releases the batch being sent. */
  close(): void {
    this.end();
    this.#endSending();
  }

  /** Resolves when the buffer is drained or the watch has ended. */
  taken(): Promise<void> {
    if (this.#waiting === undefined || this.#isOver) return Promise.resolve();
    return new Promise((resolve) => this.#onTaken.push(resolve));
  }

  /**
   * The next batch; `undefined` once the watch has ended or overflowed. A batch counts against the
   * quotas until the following call or {@link close}.
   *
   * @throws QuorateError the error passed to {@link end}.
   */
  async next(): Promise<WatchEvents | undefined> {
    this.#endSending();
    while (this.#waiting === undefined && !this.#isOver && !this.isOverrun) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    this.#onSent = await this.#pacer.send(this.#quota.bytesOf(this.#held));
    if (this.#error !== undefined) throw this.#error;
    this.#sending = this.#held;
    return this.#take();
  }

  #endSending(): void {
    this.#quota.release(this.#sending);
    this.#onSent?.();
    this.#sending = undefined;
    this.#onSent = undefined;
  }

  /** The quota entry of the waiting events. */
  get #held(): object | undefined {
    return this.#newest ?? this.#waiting;
  }

  #drop(): void {
    this.dropBacklog();
    this.#quota.release(this.#held);
    this.#take();
  }

  #take(): WatchEvents | undefined {
    const waiting = this.#waiting;
    const newest = this.#newest;
    this.#waiting = undefined;
    this.#newest = undefined;
    this.#bytes = 0;
    for (const resolve of this.#onTaken.splice(0)) resolve();
    return waiting && newest ? { ...waiting, changes: [...newest.values()] } : waiting;
  }

  #merge(newest: Map<string, KeyedResult>, changes: readonly KeyedResult[]) {
    for (const change of changes) {
      const mapKey = bytesToMapKey(change.key);
      const before = newest.get(mapKey);
      if (before !== undefined) this.#bytes -= changeBytes(before);
      this.#bytes += changeBytes(change);
      newest.set(mapKey, change);
    }
    return newest;
  }

  #overrun(): void {
    const waiting = this.#waiting;
    const buffered = this.isInSnapshot && this.#backlog === undefined ? this.#newest : undefined;
    this.canResume = this.isCurrent && !waiting?.isCurrent && this.#bytes <= waitingBytesMax;
    this.#drop();
    if (buffered === undefined) {
      this.isOverrun = true;
      return;
    }
    if (waiting?.isRestart) this.tell(waiting);
    this.#backlog = new WatchBacklog(buffered);
    this.#holdBacklog(this.#backlog);
  }

  #holdBacklog(backlog: WatchBacklog): void {
    this.#quota.release(backlog);
    if (this.#quota.hold(backlog, () => backlog.bytes)) return;
    this.end(QuorateError.overloaded({}, quotaExceededMessage));
  }
}

/** The size of some events, as the quotas count it. */
export function bytesOf(changes: readonly KeyedResult[]): number {
  return changes.reduce((sum, change) => sum + changeBytes(change), 0);
}

function changeBytes(change: KeyedResult): number {
  if (change instanceof PackedRecord) return packedOverheadBytes + change.length;
  return recordBytes(change.key, change.record);
}

const packedOverheadBytes = 64;
/** The heap that a buffered change uses beyond {@link changeBytes}. A conditional write needs most. */
const changeObjectBytes = 768;
const waitingBytesMax = 8 * 1024 * 1024;
const quotaExceededMessage =
  'Slow clients have filled the watch buffers of this node: resume the watch at another node';
