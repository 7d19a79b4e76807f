/**
 * How long a read waits before it sends a hedged request to another replica ("The Tail at Scale",
 * Dean and Barroso, 2013). Pure.
 *
 * It adapts like TCP's retransmission timeout (Jacobson 1988; RFC 6298): the mean response time
 * plus four mean deviations. Only a few percent of reads therefore hedge, even when every node is
 * busy.
 */
export class HedgingDelay {
  #meanMs = delayMsMax;
  #deviationMs = 0;
  #hasSample = false;

  /** 5 to 50 ms; 50 until the first sample. */
  get ms(): number {
    const ms = this.#meanMs + 4 * this.#deviationMs;
    return Math.min(Math.max(ms, delayMsMin), delayMsMax);
  }

  /** Records a response time, capped at 50 ms. */
  answered(ms: number): void {
    const clipped = Math.min(ms, delayMsMax);
    if (!this.#hasSample) {
      this.#hasSample = true;
      this.#meanMs = clipped;
      this.#deviationMs = clipped / 2;
      return;
    }
    this.#deviationMs += (Math.abs(clipped - this.#meanMs) - this.#deviationMs) / 4;
    this.#meanMs += (clipped - this.#meanMs) / 8;
  }
}

/** A shorter delay is indistinguishable from a pause of this process. */
const delayMsMin = 5;
const delayMsMax = 50;
