import type { Clock, Timer } from '../../runtime/clock.ts';
import { ExpiryQueue } from './expiry-queue.ts';

const timerStepMs = 10;
/** The timer is monotonic, so a step of the wall clock is noticed only when it fires. */
const waitMsMax = 1_000;
/** Far more than trusted clocks differ. */
const clockMarginMs = 5_000;
/** Limits of the history. */
const pastKept = 32 * 1024;
const pastMax = 40 * 1024;
const pastMsMax = 10 * 60 * 1_000;
/** Heap bytes per entry, apart from the key's own. */
export const expiryTimerBytes = 250;
const pastBytes = 100;

/**
 * The expiries of a feed's keys, which do not appear in the replicas' change logs: a queue of the
 * live keys with a TTL, and a history in which a resuming watch looks up the time in its position.
 *
 * Times are Unix milliseconds. The wall clock is **trusted** while enough peers agree with it. Otherwise
 * time advances by the monotonic clock, so a step takes effect only once the clock is trusted again.
 */
export class Expiries {
  readonly #clock: Clock;
  readonly #trustedTimeMs: () => number | undefined;
  readonly #onDue: () => void;
  /** Wall time minus monotonic time, when the clock was last trusted. */
  #offsetMs: number;
  readonly #queue = new ExpiryQueue();
  #timer: Timer | undefined;
  /** The expiry times of the keys that have left the queue and are being read. */
  readonly #taken = new Map<string, number>();
  readonly #past = new Map<string, number>();
  #pastBytes = 0;
  /** The latest expiry time that has left the history. */
  #forgottenMs = Number.NEGATIVE_INFINITY;
  /** The latest expiry time that has entered the history. */
  #latestMs = Number.NEGATIVE_INFINITY;

  /**
   * @param trustedTimeMs returns the wall time, or `undefined` while the clock is not trusted.
   * @param onDue called when {@link takeDue} has a key to return.
   */
  constructor(clock: Clock, trustedTimeMs: () => number | undefined, onDue: () => void) {
    this.#clock = clock;
    this.#trustedTimeMs = trustedTimeMs;
    this.#onDue = onDue;
    this.#offsetMs = clock.realtimeMs() - clock.monotonicMs();
  }

  /** An estimate of the heap in use. */
  get bytes(): number {
    return (this.#queue.size + this.#taken.size) * expiryTimerBytes + this.#pastBytes;
  }

  /** The time before which all expiries have been delivered. No live key expires earlier. */
  get deliveredUntilMs(): number {
    const liveUntilMs = Math.min(this.#nextMs, ...this.#taken.values());
    return Math.max(0, Math.min(liveUntilMs, this.#nowMs() - clockMarginMs));
  }

  /** Whether an untrusted clock may be hiding an expiry. */
  get isBlocked(): boolean {
    return this.#queue.size > 0 && this.#trustedTimeMs() === undefined;
  }

  /** Whether the cluster's clocks have stepped back so far that an expired key is live again. */
  get isRolledBack(): boolean {
    return this.#latestMs > this.#nowMs() + clockMarginMs;
  }

  /** Records the expiry time of a key's current version, or that it has none. */
  set(mapKey: string, expireTimeMs: number | undefined, isLive: boolean): void {
    this.#queue.delete(mapKey);
    this.#taken.delete(mapKey);
    if (expireTimeMs === undefined) return;
    if (!isLive) return this.addPast(mapKey, expireTimeMs);
    this.#queue.add(mapKey, expireTimeMs);
    if (this.#queue.first?.mapKey === mapKey) this.#schedule();
  }

  /** Returns keys that may have expired. The caller must read each and pass it to {@link set}. */
  takeDue(limit: number): readonly string[] {
    const taken: string[] = [];
    while (taken.length < limit) {
      const { first } = this.#queue;
      if (first === undefined || first.expireTimeMs > this.#nowMs()) break;
      this.#queue.delete(first.mapKey);
      this.#taken.set(first.mapKey, first.expireTimeMs);
      taken.push(first.mapKey);
    }
    return taken;
  }

  /**
   * The keys whose values have expired since a time; `undefined` if not all are known. A time in the
   * future comes from a wrong clock, and does not tell which expiries the watcher has received.
   */
  since(timeMs: number): readonly string[] | undefined {
    if (timeMs <= this.#forgottenMs || timeMs > this.#nowMs()) return undefined;
    const found: string[] = [];
    for (const [mapKey, atMs] of this.#past) if (atMs >= timeMs) found.push(mapKey);
    return found;
  }

  /** Enforces the limits of the history. */
  trim(): void {
    const untilMs = this.#nowMs() - pastMsMax;
    for (const [mapKey, atMs] of this.#past) {
      if (atMs >= untilMs) break;
      this.#forget(mapKey, atMs);
    }
    if (this.#past.size <= pastMax) return;
    // A synchronization adds expiries in key order, so the first are not the oldest.
    const oldest = [...this.#past].sort(([, left], [, right]) => left - right);
    for (const [mapKey, atMs] of oldest.slice(0, -pastKept)) this.#forget(mapKey, atMs);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Records an expiry in the history. */
  addPast(mapKey: string, expireTimeMs: number): void {
    this.#removePast(mapKey);
    // A value whose bytes GC has dropped counts as expired even if its time is in the future.
    if (expireTimeMs <= this.#nowMs()) this.#latestMs = Math.max(this.#latestMs, expireTimeMs);
    if (expireTimeMs <= this.#forgottenMs) return;
    this.#past.set(mapKey, expireTimeMs);
    this.#pastBytes += pastBytes + mapKey.length;
  }

  get #nextMs(): number {
    return this.#queue.first?.expireTimeMs ?? Number.POSITIVE_INFINITY;
  }

  #nowMs(): number {
    const monotonicMs = this.#clock.monotonicMs();
    const trustedMs = this.#trustedTimeMs();
    if (trustedMs !== undefined) this.#offsetMs = trustedMs - monotonicMs;
    return trustedMs ?? monotonicMs + this.#offsetMs;
  }

  #schedule(): void {
    this.#timer?.cancel();
    if (this.#queue.size === 0) return;
    const leftMs = Math.max(timerStepMs, Math.ceil(this.#nextMs - this.#nowMs()));
    this.#timer = this.#clock.schedule(Math.min(leftMs, waitMsMax), () => {
      this.#schedule();
      if (this.#nextMs <= this.#nowMs()) this.#onDue();
    });
  }

  #forget(mapKey: string, atMs: number): void {
    this.#forgottenMs = Math.max(this.#forgottenMs, atMs);
    this.#removePast(mapKey);
  }

  #removePast(mapKey: string): void {
    if (this.#past.delete(mapKey)) this.#pastBytes -= pastBytes + mapKey.length;
  }
}
