/**
 * How long a read waits for an answer before it asks another replica ("The Tail at Scale", Dean and
 * Barroso, 2013). Pure.
 *
 * It adapts as TCP's retransmission timeout does (Jacobson 1988; RFC 6298): the mean response time
 * plus four mean deviations. So a few percent of reads ask another replica, even when every node is
 * busy.
 */
export class HedgingDelay {
  #meanMs = patienceMsMax;
  #deviationMs = 0;
  #isLearning = false;

  /** 5 to 50 milliseconds; 50 until the first answer. */
  get ms(): number {
    const ms = this.#meanMs + 4 * this.#deviationMs;
    return Math.min(Math.max(ms, patienceMsMin), patienceMsMax);
  }

  /** A replica took this long to answer. More than 50 ms counts as 50. */
  answered(ms: number): void {
    const clipped = Math.min(ms, patienceMsMax);
    if (!this.#isLearning) {
      this.#isLearning = true;
      this.#meanMs = clipped;
      this.#deviationMs = clipped / 2;
      return;
    }
    this.#deviationMs += (Math.abs(clipped - this.#meanMs) - this.#deviationMs) / 4;
    this.#meanMs += (clipped - this.#meanMs) / 8;
  }
}

/** Any shorter, and the cause may as well be a pause of this process. */
const patienceMsMin = 5;
const patienceMsMax = 50;
