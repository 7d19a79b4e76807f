import { addCounts, bucketCount, percentileMs, sum } from '../../../base/latencies.ts';
import type { Clock, Timer } from '../../../runtime/clock.ts';
import { roundMs } from '../../../wire/explanation-proto.ts';
import { methods } from '../../../wire/schema/methods.ts';
import type { Activity } from '../../protocol/activity.ts';
import type { EngineService } from '../request/engine.ts';
import type { ActivitySample } from './activity-sample.ts';
import type { CallCounts } from './call-counts.ts';

const secondsMax = 15 * 60;
/** Each report to peers repeats this many seconds, in case a message is delayed. */
const reportedSeconds = 3;

/**
 * The last 15 minutes of cluster-wide traffic, one sample per second. Nodes exchange histogram
 * buckets in their heartbeats, because percentiles cannot be merged. A sample is finalized one
 * second late to leave time for the peers' reports, and never changes afterwards.
 */
export class ActivityHistory {
  readonly #clock: Clock;
  readonly #calls: CallCounts;
  readonly #engine: Pick<EngineService, 'exchangeActivity'>;
  readonly #samples: ActivitySample[] = [];
  /** Counts that may still receive reports, by Unix second. */
  readonly #open = new Map<number, OpenSecond>();
  /** The latest second reported by each node. */
  readonly #lastReported = new Map<string, number>();
  #counted = noCalls;
  #recent: readonly Activity[] = [];
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(clock: Clock, calls: CallCounts, engine: Pick<EngineService, 'exchangeActivity'>) {
    this.#clock = clock;
    this.#engine = engine;
    this.#calls = calls;
  }

  start(): void {
    if (this.#isStopped) return;
    const nowMs = this.#clock.realtimeMs();
    // A timer may fire a little early.
    const nextMs = (Math.round(nowMs / 1_000) + 1) * 1_000;
    this.#timer = this.#clock.schedule(nextMs - nowMs, () => {
      this.#endSecond(Math.round(this.#clock.realtimeMs() / 1_000) - 1);
      this.start();
    });
  }

  /** Stops sampling permanently. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * Returns the samples newer than `timeMs`, oldest first. A time beyond the newest sample means
   * that the clock was set back since the caller's last poll, so all samples are returned.
   */
  samplesAfter(timeMs: number): readonly ActivitySample[] {
    if (timeMs > (this.#samples.at(-1)?.timeMs ?? 0)) return [...this.#samples];
    const from = this.#samples.findLastIndex((sample) => sample.timeMs <= timeMs) + 1;
    return this.#samples.slice(from);
  }

  #endSecond(second: number): void {
    const now = keyCallTotals(this.#calls);
    const before = this.#counted;
    this.#counted = now;
    const own = {
      second,
      failed: now.failed - before.failed,
      reads: difference(now.reads, before.reads),
      writes: difference(now.writes, before.writes),
    };
    this.#add(own);
    const hadCalls = own.reads.length + own.writes.length > 0;
    const isRecent = (activity: Activity) =>
      activity.second > second - reportedSeconds && activity.second < second;
    this.#recent = [...this.#recent.filter(isRecent), ...(hadCalls ? [own] : [])];
    const reports = this.#engine.exchangeActivity(this.#recent);
    for (const { node, recent } of reports) this.#mergeReport(node, recent, second);
    const isIsolated = reports.length > 0 && !reports.some(({ isLive }) => isLive);
    this.#finalize(second - 1, isIsolated);
  }

  /** Merges a peer's report, skipping seconds that are already counted. */
  #mergeReport(node: string, recent: readonly Activity[], now: number): void {
    for (const activity of recent) {
      const { second } = activity;
      const last = this.#lastReported.get(node) ?? 0;
      // All clocks may have been set back.
      const isNew = second > last || last > now + reportedSeconds;
      if (!isNew || Math.abs(second - now) > reportedSeconds) continue;
      this.#lastReported.set(node, second);
      this.#add(activity);
    }
  }

  #add({ second, failed, reads, writes }: Activity): void {
    const open = this.#open.get(second) ?? { ...noCalls, reads: buckets(), writes: buckets() };
    this.#open.set(second, open);
    open.failed += failed;
    addPairs(open.reads, reads);
    addPairs(open.writes, writes);
  }

  #finalize(second: number, isIsolated: boolean): void {
    const { reads, writes, failed } = this.#open.get(second) ?? noCalls;
    for (const other of this.#open.keys()) if (other <= second) this.#open.delete(other);
    const timeMs = second * 1_000;
    // The clock may have been set back.
    while ((this.#samples.at(-1)?.timeMs ?? 0) >= timeMs) this.#samples.pop();
    if (this.#samples.length === secondsMax) this.#samples.shift();
    this.#samples.push({
      timeMs,
      reads: sum(reads),
      writes: sum(writes),
      failed,
      readMsP99: roundMs(percentileMs(reads, 0.99)),
      writeMsP99: roundMs(percentileMs(writes, 0.99)),
      ...(isIsolated && { isIsolated }),
    });
  }
}

interface OpenSecond {
  readonly reads: Float64Array;
  readonly writes: Float64Array;
  failed: number;
}

const buckets = () => new Float64Array(bucketCount);
const noCalls: Readonly<OpenSecond> = { reads: buckets(), writes: buckets(), failed: 0 };

/** Totals of single-key calls since startup, excluding streams and cluster administration. */
function keyCallTotals({ methods: counted }: CallCounts): OpenSecond {
  const total = { reads: buckets(), writes: buckets(), failed: 0 };
  for (const { method, levels } of counted) {
    const { path, responseStream, isWrite } = methods[method];
    if (responseStream || !path.startsWith('/quorate.v1.KeyValueService/')) continue;
    const sums = isWrite ? total.writes : total.reads;
    for (const { latencies, failed } of levels.values()) {
      addCounts(sums, latencies.counts);
      total.failed += failed;
    }
  }
  return total;
}

function difference(now: Float64Array, before: Float64Array): readonly number[] {
  const pairs: number[] = [];
  for (const [bucket, count] of now.entries()) {
    const added = count - (before[bucket] ?? 0);
    if (added > 0) pairs.push(bucket, added);
  }
  return pairs;
}

/** Adds (bucket, count) pairs. Out-of-range buckets from other releases are ignored. */
function addPairs(counts: Float64Array, pairs: readonly number[]): void {
  for (let at = 0; at < pairs.length; at += 2) {
    const bucket = pairs[at] ?? 0;
    counts[bucket] = (counts[bucket] ?? 0) + (pairs[at + 1] ?? 0);
  }
}
