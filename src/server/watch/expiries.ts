import type { Clock } from '../../runtime/clock.ts';
import { type Deadline, Deadlines } from '../../runtime/deadlines.ts';

const timerStepMs = 10;
/** Timers cannot wait for years. */
const waitMsMax = 60 * 60 * 1_000;
/** Upper bound on the delay of an expiry event without a backlog, by any node's clock. */
const delayMsMax = 5_000;
/** Limits of the history. */
const pastKept = 32 * 1024;
const pastMax = 40 * 1024;
const pastMsMax = 10 * 60 * 1_000;
/** Heap bytes per entry, apart from the key's own. A timer's includes a share of its bucket. */
export const expiryTimerBytes = 250;
const pastBytes = 100;

/**
 * The expiries of a feed's keys, which do not appear in the replicas' change logs: a timer for each
 * live key with a TTL, and a history in which a resuming watch looks up the time in its position.
 * Times are Unix milliseconds.
 */
export class Expiries {
  readonly #clock: Clock;
  readonly #deadlines: Deadlines<string>;
  readonly #timers = new Map<string, Deadline<string>>();
  /** Keys whose timers have fired, with the time, oldest first. */
  readonly #due = new Map<string, number>();
  readonly #past = new Map<string, number>();
  #pastBytes = 0;
  /** The latest expiry time that has left the history. */
  #forgottenMs = Number.NEGATIVE_INFINITY;

  /** @param onDue called when {@link takeDue} has a key to return. */
  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#deadlines = new Deadlines(clock, timerStepMs, (mapKey) => {
      this.#due.set(mapKey, this.#due.get(mapKey) ?? clock.realtimeMs());
      onDue();
    });
  }

  /** An estimate of the heap in use. */
  get bytes(): number {
    return this.#timers.size * expiryTimerBytes + this.#pastBytes;
  }

  /** The time up to which all expiries have been delivered. */
  get deliveredUntilMs(): number {
    const [oldestMs = this.#clock.realtimeMs()] = this.#due.values();
    return Math.max(0, oldestMs - delayMsMax);
  }

  /** Records the expiry time of a key's current version, or that it has none. */
  set(mapKey: string, expireTimeMs: number | undefined, isLive: boolean): void {
    this.#deadlines.remove(this.#timers.get(mapKey));
    this.#timers.delete(mapKey);
    if (expireTimeMs === undefined) return;
    if (!isLive) return this.addPast(mapKey, expireTimeMs);
    const leftMs = Math.max(1, expireTimeMs - this.#clock.realtimeMs());
    const atMs = this.#clock.monotonicMs() + Math.min(leftMs, waitMsMax);
    this.#timers.set(mapKey, this.#deadlines.add(mapKey, atMs));
  }

  /** Removes and returns keys that may have expired. */
  takeDue(limit: number): readonly string[] {
    const taken: string[] = [];
    for (const mapKey of this.#due.keys()) {
      if (taken.length >= limit) break;
      this.#due.delete(mapKey);
      taken.push(mapKey);
    }
    return taken;
  }

  /** The keys whose values have expired since a time; `undefined` if not all are known. */
  since(timeMs: number): readonly string[] | undefined {
    if (timeMs <= this.#forgottenMs) return undefined;
    const found: string[] = [];
    for (const [mapKey, atMs] of this.#past) if (atMs >= timeMs) found.push(mapKey);
    return found;
  }

  /** Enforces the limits of the history. */
  trim(): void {
    const untilMs = this.#clock.realtimeMs() - pastMsMax;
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
    for (const deadline of this.#timers.values()) this.#deadlines.remove(deadline);
  }

  /** Records an expiry in the history. */
  addPast(mapKey: string, expireTimeMs: number): void {
    this.#removePast(mapKey);
    if (expireTimeMs <= this.#forgottenMs) return;
    this.#past.set(mapKey, expireTimeMs);
    this.#pastBytes += pastBytes + mapKey.length;
  }

  #forget(mapKey: string, atMs: number): void {
    this.#forgottenMs = Math.max(this.#forgottenMs, atMs);
    this.#removePast(mapKey);
  }

  #removePast(mapKey: string): void {
    if (this.#past.delete(mapKey)) this.#pastBytes -= pastBytes + mapKey.length;
  }
}
