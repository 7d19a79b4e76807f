import { addCounts, bucketCount, percentileMs, sum } from '../../../base/latencies.ts';
import type { Clock, Timer } from '../../../runtime/clock.ts';
import { methods } from '../../../wire/methods.ts';
import type { Activity } from '../../protocol/activity.ts';
import type { EngineService } from '../request/engine.ts';
import type { CallCounts } from './call-counts.ts';

/** What clients asked of the cluster in one second, as far as this node knows. */
export interface ActivitySample {
  /** When the second began, in milliseconds since 1970. */
  readonly timeMs: number;
  /** How many reads ended. */
  readonly reads: number;
  /** How many writes ended. */
  readonly writes: number;
  /** How many of both failed through no fault of their callers. */
  readonly failed: number;
  /** Within how many milliseconds half of the reads ended; `undefined` if there were none. */
  readonly readMsP50: number | undefined;
  readonly readMsP99: number | undefined;
  readonly writeMsP50: number | undefined;
  readonly writeMsP99: number | undefined;
}

/** How many seconds are remembered. */
const secondsMax = 15 * 60;
/** How many of the last seconds the peers are told each time, in case a message comes late. */
const toldSeconds = 3;

/**
 * The last 15 minutes of the whole cluster, one sample for each second. Nodes tell each other how many
 * calls fell into which bucket, since percentiles of several nodes cannot be added up. A sample is
 * there one second after its second has ended, when all have told, and does not change any more.
 */
export class ActivityHistory {
  readonly #clock: Clock;
  readonly #calls: CallCounts;
  readonly #engine: Pick<EngineService, 'exchangeActivity'>;
  readonly #samples: ActivitySample[] = [];
  /** The seconds of which more may be told, by their number. */
  readonly #open = new Map<number, OpenSecond>();
  /** The last second that each node has told of. */
  readonly #told = new Map<string, number>();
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

  /** Ends it for good. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * The samples of all seconds that began after a moment, the oldest first. If it is still to come, the
   * clock was set back since somebody saw it, and all samples are new to them.
   */
  samplesAfter(timeMs: number): readonly ActivitySample[] {
    if (timeMs > (this.#samples.at(-1)?.timeMs ?? 0)) return [...this.#samples];
    const from = this.#samples.findLastIndex((sample) => sample.timeMs <= timeMs) + 1;
    return this.#samples.slice(from);
  }

  #endSecond(second: number): void {
    const now = callsOfClients(this.#calls);
    const before = this.#counted;
    this.#counted = now;
    const own = {
      second,
      failed: now.failed - before.failed,
      reads: difference(now.reads, before.reads),
      writes: difference(now.writes, before.writes),
    };
    this.#enter(own);
    const hadCalls = own.reads.length + own.writes.length > 0;
    const isRecent = (told: Activity) => told.second > second - toldSeconds && told.second < second;
    this.#recent = [...this.#recent.filter(isRecent), ...(hadCalls ? [own] : [])];
    for (const { node, recent } of this.#engine.exchangeActivity(this.#recent)) {
      this.#hear(node, recent, second);
    }
    this.#close(second - 1);
  }

  /** Enters what another node tells, which says each second several times. */
  #hear(node: string, recent: readonly Activity[], now: number): void {
    for (const activity of recent) {
      const { second } = activity;
      const last = this.#told.get(node) ?? 0;
      // All clocks may have been set back.
      const isNew = second > last || last > now + toldSeconds;
      if (!isNew || Math.abs(second - now) > toldSeconds) continue;
      this.#told.set(node, second);
      this.#enter(activity);
    }
  }

  #enter({ second, failed, reads, writes }: Activity): void {
    const open = this.#open.get(second) ?? { ...noCalls, reads: buckets(), writes: buckets() };
    this.#open.set(second, open);
    open.failed += failed;
    addPairs(open.reads, reads);
    addPairs(open.writes, writes);
  }

  /** Makes the sample of a second. */
  #close(second: number): void {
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
      readMsP50: percentileMs(reads, 0.5),
      readMsP99: percentileMs(reads, 0.99),
      writeMsP50: percentileMs(writes, 0.5),
      writeMsP99: percentileMs(writes, 0.99),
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

/** All calls for single keys since the node started. What people ask of the cluster is not among them. */
function callsOfClients({ methods: counted }: CallCounts): OpenSecond {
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

/** A node of another version may have other buckets: what does not fit is left out. */
function addPairs(counts: Float64Array, pairs: readonly number[]): void {
  for (let at = 0; at < pairs.length; at += 2) {
    const bucket = pairs[at] ?? 0;
    counts[bucket] = (counts[bucket] ?? 0) + (pairs[at + 1] ?? 0);
  }
}
