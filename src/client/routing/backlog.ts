/**
 * Tells when so many calls wait for a node that one more would be answered too late. Pure.
 *
 * If a node got more calls than it can handle, all of them would wait until shortly before their
 * deadlines, and some would be answered after their callers had left. So a call is refused at once
 * when the calls ahead of it will take more than half of its time, judged by their number and by how
 * many the node answers in a second. Half, because the node may slow down to half its speed and still
 * be in time.
 *
 * The rate of answers shows what a node can do only while it is busy all the time. Late answers show
 * that it is, as in CoDel (Nichols and Jacobson 2012): nothing is refused unless the latest answers
 * took a quarter of the new call's time, not counting the round trip. So a burst is let in.
 */
export class Backlog {
  /** The fastest answer: the round trip to the node. */
  #leastMs: number;
  /** How long the latest answer took. */
  #waitedMs = 0;
  #answersPerMs: number | undefined;
  /** When counting began, and how many answers have come since. */
  #sinceMs: number | undefined;
  #answers = 0;

  /** @param wayMs how long the first answer of the connection took. */
  constructor(wayMs: number) {
    this.#leastMs = wayMs;
  }

  /**
   * Answers have come, including those whose callers have given up.
   *
   * @param waitedMs how long one of the calls took, time in the queue included; `undefined` if all of
   * their callers had given up.
   * @param pending how many calls still wait.
   */
  answered(answers: number, waitedMs: number | undefined, pending: number, nowMs: number): void {
    if (waitedMs !== undefined) {
      this.#leastMs = Math.min(this.#leastMs, waitedMs);
      this.#waitedMs = waitedMs;
    }
    if (pending < pendingMin) this.clear();
    else this.#count(answers, nowMs);
  }

  /** A caller gave up after this long, which says as much about the wait as an answer does. */
  givenUp(waitedMs: number): void {
    this.#waitedMs = waitedMs;
  }

  /** Nothing waits. */
  clear(): void {
    this.#waitedMs = 0;
    this.#answersPerMs = undefined;
    this.#sinceMs = undefined;
  }

  /**
   * @param pending how many calls the node has to do before it, wanted or not.
   * @param withinMs the time that is left to the call.
   */
  isTooLongFor(withinMs: number, pending: number): boolean {
    if (pending < pendingMin || this.#waitedMs - this.#leastMs <= withinMs * partThatIsLate) {
      return false;
    }
    return this.waitMs(pending) > withinMs * partToWait;
  }

  /** How long this many calls will take; 0 while that is not known. */
  waitMs(pending: number): number {
    return this.#answersPerMs === undefined ? 0 : pending / this.#answersPerMs;
  }

  #count(answers: number, nowMs: number): void {
    if (this.#sinceMs === undefined) return this.#begin(nowMs);
    this.#answers += answers;
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs < countedMs || this.#answers < countedMin) return;
    const perMs = this.#answers / elapsedMs;
    const before = this.#answersPerMs ?? perMs;
    this.#answersPerMs = before + (perMs - before) * weight;
    this.#begin(nowMs);
  }

  #begin(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.#answers = 0;
  }
}

/** A quarter, so that a slow node is noticed before half of the time is over. */
const partToWait = 1 / 2;
const partThatIsLate = 1 / 4;
/** Fewer calls than this are no backlog: the estimate would be too coarse. */
const pendingMin = 16;
/** A busy node sends a message of answers every 10 to 50 ms; this covers several of them. */
const countedMs = 100;
/** For slow nodes: with this many answers the rate is right to about a quarter. */
const countedMin = 16;
/** The share of the latest count: a lasting change shows within a second, a short stall hardly does. */
const weight = 1 / 4;
