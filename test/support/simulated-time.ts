import type { Clock, Timer, Uptime } from '../../src/runtime/clock.ts';
import type { Random } from '../../src/runtime/random.ts';

/**
 * A discrete-event scheduler. Callbacks run by due time, then in scheduling order. Time advances
 * only on request, and microtasks drain after each callback.
 */
export class SimulatedTime {
  /** Added to every wall clock, to step them all at once. */
  wallOffsetMs = 0;
  /** Changing this makes every restart look like a reboot of the machine. */
  bootId = 'first';
  /** A binary heap. */
  readonly #events: SimulatedEvent[] = [];
  #nowMs = 1_000;
  #sequence = 0;
  #isAdvancing = false;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of pending callbacks, which as real timers would keep a process alive. */
  get pending(): number {
    return this.#events.filter(({ callback }) => callback !== undefined).length;
  }

  at(atMs: number, callback: () => void): Timer {
    const event: SimulatedEvent = {
      atMs: Math.max(atMs, this.#nowMs),
      sequence: this.#sequence++,
      callback,
    };
    this.#insert(event);
    return {
      cancel: () => {
        event.callback = undefined;
      },
    };
  }

  /** Runs all events in the next `durationMs`. Calls must not overlap. */
  async advance(durationMs: number): Promise<void> {
    const untilMs = this.#nowMs + durationMs;
    await this.#run(untilMs, () => false);
    this.#nowMs = untilMs;
  }

  /**
   * Jumps ahead as if every host were suspended. Each overdue timer fires once, after its remaining
   * delay or `wakeUpMs`, whichever is shorter, so that links reconnect before slow periodic tasks run.
   */
  skip(durationMs: number, wakeUpMs = 0): void {
    const latestMs = this.#nowMs + wakeUpMs;
    this.#nowMs += durationMs;
    for (const event of this.#events.splice(0)) {
      event.atMs = Math.max(event.atMs, Math.min(event.atMs, latestMs) + durationMs);
      if (event.callback !== undefined) this.#insert(event);
    }
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.at(this.#nowMs + durationMs, resolve));
  }

  /** Advances until a promise settles, at most `limitMs`. */
  async settle<T>(promise: Promise<T>, limitMs = 60_000): Promise<T> {
    let isSettled = false;
    const done = () => {
      isSettled = true;
    };
    promise.then(done, done);
    await this.#run(this.#nowMs + limitMs, () => isSettled);
    if (!isSettled) throw new Error('the promise never settles');
    return promise;
  }

  /** Advances by up to `limitMs` until a condition holds, checking every `stepMs`. */
  async until(condition: () => boolean, limitMs = 60_000, stepMs = 1): Promise<void> {
    const untilMs = this.#nowMs + limitMs;
    while (!condition()) {
      if (this.#nowMs >= untilMs) throw new Error(`no such moment within ${limitMs} ms`);
      await this.advance(stepMs);
    }
  }

  /**
   * Runs events up to `untilMs` or until `isOver`. Each runs in its own immediate so that
   * microtasks drain between events. Immediates are scheduled in batches for speed.
   */
  #run(untilMs: number, isOver: () => boolean): Promise<void> {
    if (this.#isAdvancing) {
      throw new Error('time is already advancing: settle all promises at once');
    }
    this.#isAdvancing = true;
    return new Promise((resolve, reject) => {
      let asked = 0;
      let isEnded = false;
      const end = (finish: () => void) => {
        isEnded = true;
        this.#isAdvancing = false;
        finish();
      };
      const step = () => {
        if (isEnded) return;
        try {
          const event = isOver() ? undefined : this.#takeUntil(untilMs);
          if (event === undefined) end(resolve);
          else {
            this.#nowMs = event.atMs;
            event.callback?.();
          }
        } catch (error: unknown) {
          end(() => reject(error));
        }
        asked--;
        if (asked === 0) ask();
      };
      const ask = () => {
        for (; asked < stepsAtOnce; asked++) setImmediate(step);
      };
      ask();
    });
  }

  /** Pops the next uncancelled event; `undefined` if none is due by `untilMs`. */
  #takeUntil(untilMs: number): SimulatedEvent | undefined {
    for (;;) {
      const [first] = this.#events;
      if (first === undefined || first.atMs > untilMs) return undefined;
      this.#removeFirst();
      if (first.callback !== undefined) return first;
    }
  }

  #insert(event: SimulatedEvent): void {
    let index = this.#events.length;
    for (; index > 0;) {
      const parent = (index - 1) >> 1;
      const other = this.#events[parent];
      if (other === undefined || isBefore(other, event)) break;
      this.#events[index] = other;
      index = parent;
    }
    this.#events[index] = event;
  }

  #removeFirst(): void {
    const last = this.#events.pop();
    if (last === undefined || this.#events.length === 0) return;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      const [left, right] = [this.#events[child], this.#events[child + 1]];
      if (left === undefined) break;
      const isRight = right !== undefined && isBefore(right, left);
      if (isRight) child++;
      const smaller = isRight ? right : left;
      if (isBefore(last, smaller)) break;
      this.#events[index] = smaller;
      index = child;
    }
    this.#events[index] = last;
  }
}

interface SimulatedEvent {
  atMs: number;
  readonly sequence: number;
  /** `undefined` once cancelled. */
  callback: (() => void) | undefined;
}

const stepsAtOnce = 16;

function isBefore(left: SimulatedEvent, right: SimulatedEvent): boolean {
  return left.atMs < right.atMs || (left.atMs === right.atMs && left.sequence < right.sequence);
}

/** Drains the microtask queue. */
export function settlePromises(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** A simulated node's clock and process, which tests can skew, pause or kill. */
export class SimulatedHost implements Clock {
  readonly #time: SimulatedTime;
  readonly #held: (() => void)[] = [];
  readonly #killListeners = new Set<() => void>();
  #state: 'running' | 'paused' | 'dead' = 'running';
  /** How far this clock is ahead of the true one. */
  skewMs = 0;
  /** Clock drift, in milliseconds gained per millisecond. */
  drift = 0;
  #setting = { offsetMs: 0, drift: 0 };
  #clockSteps = 0;
  /** How often it was paused. */
  pauses = 0;

  constructor(time: SimulatedTime) {
    this.#time = time;
  }

  monotonicMs(): number {
    return this.#time.nowMs;
  }

  uptime(): Uptime {
    return { bootId: this.#time.bootId, ms: this.#time.nowMs };
  }

  realtimeMs(): number {
    const { nowMs, wallOffsetMs } = this.#time;
    const { drift } = this;
    const offsetMs = wallOffsetMs + this.skewMs;
    if (offsetMs !== this.#setting.offsetMs || drift !== this.#setting.drift) {
      this.#setting = { offsetMs, drift };
      this.#clockSteps++;
    }
    return realtimeStartMs + nowMs + wallOffsetMs + this.skewMs + drift * nowMs;
  }

  /** How often a reading of the wall clock has found it stepped. */
  get clockSteps(): number {
    return this.#clockSteps;
  }

  schedule(delayMs: number, callback: () => void): Timer {
    return this.#time.at(this.#time.nowMs + delayMs, () => this.run(callback));
  }

  /** Runs something in the node's process: later if it is paused, never if it is dead. */
  run(callback: () => void): void {
    if (this.#state === 'running') callback();
    else if (this.#state === 'paused') this.#held.push(callback);
  }

  get isPaused(): boolean {
    return this.#state === 'paused';
  }

  get isDead(): boolean {
    return this.#state === 'dead';
  }

  pause(): void {
    if (this.#state !== 'running') return;
    this.#state = 'paused';
    this.pauses++;
  }

  resume(): void {
    if (this.#state !== 'paused') return;
    this.#state = 'running';
    for (const callback of this.#held.splice(0)) this.run(callback);
  }

  kill(): void {
    this.#state = 'dead';
    this.#held.length = 0;
    for (const listener of [...this.#killListeners]) listener();
  }

  /** @returns a function that removes the listener. */
  onKill(listener: () => void): () => void {
    this.#killListeners.add(listener);
    return () => this.#killListeners.delete(listener);
  }
}

/** 2026-01-01: the real time at which simulated time is 0. */
export const realtimeStartMs = 1_767_225_600_000;

/** A seeded pseudorandom generator (mulberry32 by Tommy Ettinger). */
export class SeededRandom implements Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  fraction(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = this.#state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  }

  uint64(): bigint {
    const high = BigInt(Math.floor(this.fraction() * 4_294_967_296));
    return (high << 32n) | BigInt(Math.floor(this.fraction() * 4_294_967_296));
  }

  /** A whole number from 0 up to, not including, `limit`. */
  below(limit: number): number {
    return Math.floor(this.fraction() * limit);
  }

  pick<Item>(items: readonly Item[]): Item {
    const item = items[this.below(items.length)];
    if (item === undefined) throw new Error('nothing to pick from');
    return item;
  }
}
