/** Measures client latency before, during and after a transfer, under an open-loop load. */
import type { Column } from '../../src/cli/bench/columns.ts';
import { LatencyHistogram } from '../../src/cli/bench/latency-histogram.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import { median } from '../framework/median.ts';
import type { RunScope } from '../framework/run-scope.ts';
import { figuresOfThreads } from '../get-put/measure.ts';
import type { OpenIntensity, Pace, ThreadOutcome } from '../load/load-spec.ts';
import { sumOf } from '../load/load-threads.ts';
import { ThreadLoad } from '../load/thread-load.ts';
import type { Cluster } from '../servers/cluster.ts';
import { usageOf } from '../servers/node-usage.ts';
import type { StoreClient } from '../workloads/driver.ts';
import { workloadClient } from '../workloads/node-driver.ts';
import { workloads } from '../workloads/workload.ts';

interface LoadOptions {
  readonly cluster: Cluster;
  readonly client: StoreClient;
  readonly keys: number;
  readonly rate: OpenIntensity;
  /** The duration of the phases before and after the transfer. */
  readonly seconds: number;
}

export interface LoadPhase {
  readonly phase: 'before' | 'joining' | 'after';
  readonly seconds: number;
  readonly callsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly failed: number;
  /** CPU seconds per second, summed over all nodes. */
  readonly cores: number | undefined;
}

export const loadColumns: readonly Column<LoadPhase & { readonly build: string }>[] = [
  { head: 'phase', cell: ({ phase }) => phase, isText: true },
  { head: 'cluster', cell: ({ build }) => build, isText: true },
  { head: 'seconds', cell: ({ seconds }) => seconds },
  { head: 'calls/s', cell: ({ callsPerSecond }) => callsPerSecond },
  { head: 'p50 ms', cell: ({ p50Ms }) => p50Ms, digits: 1 },
  { head: 'p99 ms', cell: ({ p99Ms }) => p99Ms, digits: 1 },
  { head: 'failed', cell: ({ failed }) => failed },
  { head: 'server cores', cell: ({ cores }) => cores, digits: 2 },
];

const closedLoop = { kind: 'closed', inFlight: 64, durationMs: 5_000 } as const;
const throughputSamples = 7;
/** Each phase is a series of loads of this length. */
const intervalMs = 5_000;
const inFlightMax = 65_536;

/** Runs `join` under a load of 50% gets and 50% puts on uniformly random keys. Also returns the offered rate. */
export async function joinUnderLoad(
  scope: RunScope,
  { cluster, client, keys, rate, seconds }: LoadOptions,
  join: () => Promise<unknown>,
): Promise<{ readonly perSecond: number; readonly phases: readonly LoadPhase[] }> {
  const { clock, random, signal } = scope;
  const clients = [{ ...workloadClient(random, client, workloads['ycsb-a']), inFlightMax }];
  const run = (pace: Pace) => {
    const spec = { pace, connections: 1, firstKey: 0, keys, distribution: 'uniform' } as const;
    return new ThreadLoad(scope, spec, clients, signal).run();
  };
  // The first closed loop warms up the JIT.
  await run(closedLoop);
  const perSecond =
    rate.kind === 'open' ? rate.perSecond : rate.ofPeak * (await measureThroughput(run));
  const measurePhase = async (phase: LoadPhase['phase'], isDone: (ms: number) => boolean) => {
    const [startMs, before] = [clock.monotonicMs(), usageOf(cluster.pids())];
    const outcomes: ThreadOutcome[] = [];
    do outcomes.push(await run({ kind: 'open', perSecond, durationMs: intervalMs }));
    while (!signal.aborted && !isDone(clock.monotonicMs() - startMs));
    const [elapsedMs, after] = [clock.monotonicMs() - startMs, usageOf(cluster.pids())];
    const total = sumOf(outcomes);
    const latencies = LatencyHistogram.sum([total.latencies]);
    return {
      phase,
      seconds: elapsedMs / 1_000,
      callsPerSecond: (latencies.count * 1_000) / elapsedMs,
      p50Ms: latencies.percentileMs(0.5),
      p99Ms: latencies.percentileMs(0.99),
      failed: Object.values(total.errors).reduce((sum, count) => sum + count, total.wrong),
      cores: before && after && (after.cpuMs - before.cpuMs) / elapsedMs,
    };
  };
  const isLongEnough = (elapsedMs: number) => elapsedMs >= seconds * 1_000;
  const before = await measurePhase('before', isLongEnough);
  let hasJoined = false;
  const [joining] = await Promise.all([
    measurePhase('joining', () => hasJoined),
    join().finally(() => {
      hasJoined = true;
    }),
  ]);
  return { perSecond, phases: [before, joining, await measurePhase('after', isLongEnough)] };
}

/** The median rate of several closed loops. Prints their range, because single samples vary widely. */
async function measureThroughput(run: (pace: Pace) => Promise<ThreadOutcome>): Promise<number> {
  const rates: number[] = [];
  while (rates.length < throughputSamples) {
    rates.push(Math.round(figuresOfThreads(await run(closedLoop)).callsPerSecond));
  }
  const range = `${Math.min(...rates)} to ${Math.max(...rates)}`;
  say(
    `bench: 100% is ${median(rates)} calls/s, the median of ${rates.length} samples from ${range}`,
  );
  return median(rates);
}
