import type { Clock } from '../../runtime/clock.ts';
import type { OpenCall } from './call-attempt.ts';
import type { RecentLatencies } from './recent-latencies.ts';

/**
 * Tells a read that it is slow once 95 % of all reads would have been answered. Most reads have their
 * answer by then, so reads that start at nearly the same time share a timer and a list, from which
 * none is removed.
 */
export class SlowReads {
  readonly #clock: Clock;
  readonly #latencies: RecentLatencies;
  #list: OpenCall[] = [];
  #untilMs = 0;

  constructor(clock: Clock, latencies: RecentLatencies) {
    this.#clock = clock;
    this.#latencies = latencies;
  }

  /** A read is about to be sent. */
  watch(call: OpenCall, nowMs: number): void {
    const { slowMs } = this.#latencies;
    if (slowMs === undefined) return;
    if (nowMs > this.#untilMs) this.#begin(nowMs, Math.max(slowMs, slowMsMin));
    this.#list.push(call);
  }

  #begin(nowMs: number, slowMs: number): void {
    const list: OpenCall[] = [];
    this.#list = list;
    this.#untilMs = nowMs + listMs;
    this.#clock.schedule(listMs + slowMs, () => {
      for (const call of list) if (!call.isOver) call.onSlow();
    });
  }
}

/** An earlier second attempt would cost more than it gains. */
const slowMsMin = 2;
/** How long one list collects reads. */
const listMs = 2;
