import { percentileMs } from '../../base/latencies.ts';
import type { NodeHealth } from '../../model/node-health.ts';

/** A request passes through several such delays, so they can add up to its timeout. */
export const harmfulDelayMsMin = 250;

/** Both windows outlast the ten seconds for which a failed request is reported. */
const ticksKept = 15;
const measurementsKept = 4;

/** Tells whether a node's disk or its event loop has recently been slow enough to cause timeouts. */
export class RecentDelays {
  #loopDelaysMs: readonly number[] = [];
  #commitCounts: readonly Float64Array[] = [];
  #commitMs = 0;

  /** Records, once a second, how late a timer has fired. */
  addTick(lateMs: number): void {
    this.#loopDelaysMs = [...this.#loopDelaysMs, lateMs].slice(-ticksKept);
  }

  /** Records, every five seconds, the histogram of all commits since startup. */
  addCommits(counts: Float64Array): void {
    const [oldest] = this.#commitCounts;
    const recent = counts.map((count, bucket) => count - (oldest?.[bucket] ?? 0));
    this.#commitMs = percentileMs(recent, 0.99) ?? 0;
    this.#commitCounts = [...this.#commitCounts, counts.slice()].slice(-measurementsKept);
  }

  report(): Pick<NodeHealth, 'eventLoopDelayMs' | 'slowCommitMs'> {
    const loopMs = Math.max(0, ...this.#loopDelaysMs);
    return {
      ...(loopMs >= harmfulDelayMsMin && { eventLoopDelayMs: Math.round(loopMs) }),
      ...(this.#commitMs >= harmfulDelayMsMin && { slowCommitMs: Math.round(this.#commitMs) }),
    };
  }
}
