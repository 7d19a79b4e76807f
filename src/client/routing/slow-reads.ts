import type { Clock } from '../../runtime/clock.ts';
import type { OpenCall } from './call-attempt.ts';
import type { RecentLatencies } from './recent-latencies.ts';

/**
 * Triggers hedging for reads that exceed the p95 latency. Most reads finish before then, so to keep
 * their cost low, reads that start close together share one timer and an append-only batch.
 */
export class SlowReads {
  readonly #clock: Clock;
  readonly #latencies: RecentLatencies;
  #batch: OpenCall[] = [];
  #untilMs = 0;

  constructor(clock: Clock, latencies: RecentLatencies) {
    this.#clock = clock;
    this.#latencies = latencies;
  }

  /** Starts the hedging delay of a read that is about to be sent. */
  watch(call: OpenCall, nowMs: number): void {
    const { slowMs } = this.#latencies;
    if (slowMs === undefined) return;
    if (nowMs > this.#untilMs) this.#startBatch(nowMs, Math.max(slowMs, slowMsMin));
    this.#batch.push(call);
  }

  #startBatch(nowMs: number, slowMs: number): void {
    const batch: OpenCall[] = [];
    this.#batch = batch;
    this.#untilMs = nowMs + batchMs;
    this.#clock.schedule(batchMs + slowMs, () => {
      for (const call of batch) if (!call.isOver) call.onSlow();
    });
  }
}

/** Hedging sooner would cost more than it gains. */
const slowMsMin = 2;
/** How long one batch collects reads. */
const batchMs = 2;
