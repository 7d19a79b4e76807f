/** Measures client latency before, during and after a transfer, under an open-loop load. */
import { loadStatsOf } from '../../src/cli/bench/cluster-bench.ts';
import type { Column } from '../../src/cli/bench/columns.ts';
import { LatencyHistogram } from '../../src/cli/bench/latency-histogram.ts';
import { Load, type LoadOutcome } from '../../src/cli/bench/load.ts';
import { say } from '../../src/cli/framework/terminal.ts';
import type { Rate } from '../support/flags.ts';
import { chooseKeys } from '../support/key-choice.ts';
import { median } from '../support/median.ts';
import type { RunScope } from '../support/run-scope.ts';
import type { Cluster } from '../support/servers/cluster.ts';
import { usageOf } from '../support/servers/node-usage.ts';
import type { StoreClient } from '../workloads/driver.ts';
import { workloadClient } from '../workloads/node-driver.ts';
import { runOpenLoop } from './open-loop.ts';

interface LoadOptions {
  readonly cluster: Cluster;
  readonly client: StoreClient;
  readonly keys: number;
  readonly rate: Rate;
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

const closedLoopCallers = 64;
const throughputSamples = 7;
/** The length of a closed loop. Each phase is a series of open loops of the same length. */
const intervalMs = 5_000;
const inFlightMax = 65_536;

/** Runs `join` under a load of 50% gets and 50% puts on uniformly random keys. Also returns the offered rate. */
export async function joinUnderLoad(
  scope: RunScope,
  { cluster, client, keys, rate, seconds }: LoadOptions,
  join: () => Promise<unknown>,
): Promise<{ readonly perSecond: number; readonly phases: readonly LoadPhase[] }> {
  const { clock, random, signal } = scope;
  const caller = workloadClient(random, client, 'ycsb-a');
  const nextKey = chooseKeys(random, 'uniform', keys);
  const runClosedLoop = async (): Promise<LoadOutcome> => {
    const load = new Load(clock, { signal });
    await load.callFor([caller], closedLoopCallers, intervalMs, nextKey);
    return load.outcome();
  };
  // The first closed loop warms up the JIT.
  await runClosedLoop();
  const perSecond =
    rate.kind === 'absolute'
      ? rate.perSecond
      : rate.ofPeak * (await measureThroughput(runClosedLoop));
  const openLoop = { perSecond, durationMs: intervalMs, inFlightMax, nextKey };
  const measurePhase = async (phase: LoadPhase['phase'], isDone: (ms: number) => boolean) => {
    const [startMs, before] = [clock.monotonicMs(), usageOf(cluster.pids())];
    const outcomes: LoadOutcome[] = [];
    do outcomes.push(await runOpenLoop(scope, caller, openLoop));
    while (!signal.aborted && !isDone(clock.monotonicMs() - startMs));
    const [elapsedMs, after] = [clock.monotonicMs() - startMs, usageOf(cluster.pids())];
    const latencies = LatencyHistogram.sum(outcomes.map((outcome) => outcome.latencies));
    const failures = outcomes.flatMap(({ errors, wrong }) => [...Object.values(errors), wrong]);
    return {
      phase,
      seconds: elapsedMs / 1_000,
      callsPerSecond: (latencies.count * 1_000) / elapsedMs,
      p50Ms: latencies.percentileMs(0.5),
      p99Ms: latencies.percentileMs(0.99),
      failed: failures.reduce((sum, count) => sum + count, 0),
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
async function measureThroughput(run: () => Promise<LoadOutcome>): Promise<number> {
  const rates: number[] = [];
  while (rates.length < throughputSamples) {
    rates.push(Math.round(loadStatsOf(await run()).callsPerSecond));
  }
  const range = `${Math.min(...rates)} to ${Math.max(...rates)}`;
  say(
    `bench: 100% is ${median(rates)} calls/s, the median of ${rates.length} samples from ${range}`,
  );
  return median(rates);
}
