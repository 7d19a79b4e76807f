import { Latencies, percentileMs, sum } from '../../base/latencies.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { OpenCall } from './call-attempt.ts';

/**
 * Triggers hedging for reads that exceed the recent p95 latency. Most reads finish before then, so to
 * keep their cost low, reads that start close together share one timer and an append-only batch.
 */
export class SlowReads {
  readonly #clock: Clock;
  readonly #latencies = new Latencies();
  #samples = 0;
  /** `undefined` until enough reads were measured. */
  #slowMs: number | undefined;
  #batch: OpenCall[] = [];
  #untilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records the latency of a successful read. */
  noteLatency(ms: number): void {
    this.#latencies.add(ms);
    if (++this.#samples % samplesPerUpdate !== 0) return;
    const { counts } = this.#latencies;
    this.#slowMs = percentileMs(counts, 0.95);
    if (sum(counts) >= decayThreshold) counts.set(counts.map((count) => count / 2));
  }

  /** Starts the hedging delay of a read that is about to be sent. */
  watch(call: OpenCall, nowMs: number): void {
    if (this.#slowMs === undefined) return;
    if (nowMs > this.#untilMs) this.#startBatch(nowMs, Math.max(this.#slowMs, batchMs));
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

/** How long one batch collects reads. Hedging sooner would also cost more than it gains. */
const batchMs = 2;
const samplesPerUpdate = 100;
const decayThreshold = 4_000;
