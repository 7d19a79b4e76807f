import { pipelineCallsMax } from '../../base/limits.ts';

/**
 * How many calls of one pipeline a node may have at once. Pure.
 *
 * Just enough to keep it busy: a call that waits here can still be refused, go to another node, or fail
 * as certainly not applied; one that waits at the node cannot. When answers come late, the window
 * shrinks step by step until they are fast again. It follows the delay, as TCP Vegas does (Brakmo and
 * Peterson 1995), and starts at its largest size, so that a burst meets no slow start.
 */
export class InFlightWindow {
  #size = sizeMax;
  /** The fastest answer: the round trip. */
  #leastMs = Number.POSITIVE_INFINITY;
  #answerMs = 0;
  #steppedAtMs = 0;

  /** How many calls the node may have. */
  get size(): number {
    return this.#size;
  }

  /** How long answers take at the moment. */
  get answerMs(): number {
    return this.#answerMs;
  }

  /** An answer took this long; one of each message is enough. */
  answered(ms: number, nowMs: number): void {
    this.#leastMs = Math.min(this.#leastMs, ms);
    this.#answerMs += (ms - this.#answerMs) / averagedOver;
    if (nowMs - this.#steppedAtMs < stepMs) return;
    this.#steppedAtMs = nowMs;
    const isLate = this.#answerMs - this.#leastMs > lateMs;
    const size = isLate ? this.#size * shrinking : this.#size / shrinking;
    this.#size = Math.min(Math.max(Math.ceil(size), sizeMin), sizeMax);
  }
}

/** Half of what a node accepts on one stream, and a quarter of what it coordinates at once. */
const sizeMax = pipelineCallsMax / 2;
/** A node that is late because it waits for its peers can still work on many calls at once. */
const sizeMin = 512;
/** An eighth of the default timeout; a busy node answers in a fifth of this. */
const lateMs = 250;
/** From the largest size to the smallest in less than a second. */
const stepMs = 100;
const shrinking = 0.8;
/** How many messages, roughly, the average covers. */
const averagedOver = 16;
