import { bytesToMapKey } from '../../../base/bytes.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Deadline, Deadlines } from '../../../runtime/deadlines.ts';
import type { Operation } from '../plan/context.ts';

/**
 * Lets one conditional write of a key go at a time, in the order in which they came. Two at once would
 * outvote each other, and both would take longer.
 *
 * A waiter with less time left than recent writes took is shed. Otherwise, under overload, every write would start
 * just before its deadline and none would finish.
 */
export class KeyLatches {
  readonly #clock: Clock;
  readonly #deadlines: Deadlines<Operation>;
  /** By key those who wait; an empty line means that somebody is being served. */
  readonly #lines = new Map<string, KeyQueue>();
  /** The keys of turns that are over, whose next ones are being called. */
  readonly #over: string[] = [];

  constructor(clock: Clock, deadlines: Deadlines<Operation>) {
    this.#clock = clock;
    this.#deadlines = deadlines;
  }

  /**
   * Waits for the turn.
   *
   * @param onTurn called once, perhaps before this returns, with what to call when the turn is over.
   * @param onOverdue called instead if the deadline cannot be met.
   * @returns whether there was room in the line.
   */
  enter(
    key: Uint8Array,
    deadlineMs: number,
    onTurn: (leave: () => void) => void,
    onOverdue: () => void,
  ): boolean {
    const mapKey = bytesToMapKey(key);
    const leave = () => this.#next(mapKey);
    const line = this.#lines.get(mapKey)?.waiters;
    if (line === undefined) {
      this.#lines.set(mapKey, { waiters: [], startedMs: this.#clock.monotonicMs(), lastTookMs: 0 });
      onTurn(leave);
      return true;
    }
    if (line.length >= lineLengthMax) return false;
    const turn: Turn = {
      take: () => onTurn(leave),
      shed: onOverdue,
      deadlineMs,
      deadline: undefined,
    };
    const onDeadline = () => {
      line.splice(line.indexOf(turn), 1);
      onOverdue();
    };
    turn.deadline = this.#deadlines.add({ onDeadline }, deadlineMs);
    line.push(turn);
    return true;
  }

  #next(mapKey: string): void {
    this.#over.push(mapKey);
    if (this.#over.length > 1) return;
    // Who is served at once leaves within `take`, and adds to this.
    for (const each of this.#over) {
      const queue = this.#lines.get(each);
      const next = queue && this.#dequeue(queue);
      if (next === undefined) this.#lines.delete(each);
      else next.take();
    }
    this.#over.length = 0;
  }

  #dequeue(queue: KeyQueue): Turn | undefined {
    const nowMs = this.#clock.monotonicMs();
    const tookMs = nowMs - queue.startedMs;
    // The faster of the last two, so that a single stalled write sheds nothing.
    const expectedMs = Math.min(tookMs, queue.lastTookMs);
    const neededMs = expectedMs + Math.min(marginMsMax, marginFactor * expectedMs);
    queue.startedMs = nowMs;
    queue.lastTookMs = tookMs;
    for (let next = queue.waiters.shift(); next !== undefined; next = queue.waiters.shift()) {
      this.#deadlines.remove(next.deadline);
      // The last waiter delays no other request, so it may try.
      if (queue.waiters.length === 0 || next.deadlineMs - nowMs >= neededMs) return next;
      next.shed();
    }
    return undefined;
  }
}

interface KeyQueue {
  readonly waiters: Turn[];
  /** When the running write started, and how long the one before it took. */
  startedMs: number;
  lastTookMs: number;
}

interface Turn {
  readonly take: () => void;
  readonly shed: () => void;
  readonly deadlineMs: number;
  deadline: Deadline<Operation> | undefined;
}

const lineLengthMax = 1_024;
/** Allowance for a write that is slower than the previous ones. */
const marginFactor = 4;
const marginMsMax = 50;
