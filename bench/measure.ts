import { loadStatsOf } from '../src/cli/bench/cluster-bench.ts';
import { LatencyHistogram } from '../src/cli/bench/latency-histogram.ts';
import { formatCount } from '../src/cli/framework/progress-line.ts';
import { type KillFigures, medianKill } from './kill-figures.ts';
import type { ThreadOutcome } from './load-spec.ts';
import { median, medianOf } from './median.ts';
import { mainThreadCpuMsOf, usageOf } from './node-usage.ts';

/**
 * Measures all phases in rounds. Machine speed drifts, so each round runs the phases back to back
 * and ratios are only computed within a round.
 */
export async function measure<Phase>(
  phases: readonly Phase[],
  { rounds, signal, say, describe, pidsOf, mainPidsOf, load, reversesEvenRounds }: Measuring<Phase>,
): Promise<readonly Row<Phase>[]> {
  const rows = phases.map((phase) => ({ phase, samples: [] as Sample[], absent: 'interrupted' }));
  for (let round = 1; round <= rounds; round++) {
    const sofar = new Map<Phase, Sample>();
    const ordered = reversesEvenRounds && round % 2 === 0 ? [...rows].reverse() : rows;
    for (const [index, row] of ordered.entries()) {
      const pids = pidsOf(row.phase);
      const mainPids = mainPidsOf?.(row.phase) ?? [];
      const mainBeforeMs = mainThreadCpuMsOf(mainPids);
      const [clientBefore, serversBefore] = [process.cpuUsage(), usageOf(pids)];
      const figures = await load(row.phase, sofar);
      const [client, servers] = [process.cpuUsage(clientBefore), usageOf(pids)];
      const mainMs = mainThreadCpuMsOf(mainPids);
      if (signal.aborted) return rows;
      const what = `${(round - 1) * phases.length + index + 1}/${rounds * phases.length}`;
      if (typeof figures === 'string') {
        row.absent = figures;
        continue;
      }
      const sample = {
        ...figures,
        clientCpuMs: (client.user + client.system) / 1_000,
        serverCpuMs: servers && serversBefore && servers.cpuMs - serversBefore.cpuMs,
        mainThreadCpuMs: mainMs && mainBeforeMs && mainMs - mainBeforeMs,
        bytesMax: servers?.bytesMax,
        ownBytes: servers?.ownBytes,
        ownBytesTotal: servers?.ownBytesTotal,
      };
      row.samples.push(sample);
      sofar.set(row.phase, sample);
      say(`bench: ${what} ${describe(row.phase)}: ${formatCount(sample.callsPerSecond)} calls/s`);
    }
  }
  return rows;
}

interface Measuring<Phase> {
  readonly rounds: number;
  /** Alternates the order, so that one cluster's background work does not always slow the same row. */
  readonly reversesEvenRounds?: boolean;
  readonly signal: AbortSignal;
  readonly say: (sentence: string) => void;
  readonly describe: (phase: Phase) => string;
  /** The process ids of the servers. */
  readonly pidsOf: (phase: Phase) => readonly number[];
  /** The processes whose main threads are also measured on their own. */
  readonly mainPidsOf?: (phase: Phase) => readonly number[];
  /**
   * Makes the load of a phase. @param sofar samples of this round. @returns the reason if it
   * cannot.
   */
  readonly load: (phase: Phase, sofar: ReadonlyMap<Phase, Sample>) => Promise<Figures | string>;
}

/** Statistics of one load. Percentiles are NaN if there were no calls. */
export interface Figures {
  /** The number of successful calls. */
  readonly answers: number;
  readonly callsPerSecond: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  readonly p999Ms?: number;
  /** Calls that failed, by the code of the error. */
  readonly errors: Readonly<Record<string, number>>;
  readonly wrong: number;
  readonly unsent?: number;
  /** p99 latency of calls rejected with OVERLOADED. */
  readonly refusalP99Ms?: number;
  /** For an open loop only. */
  readonly perSecondAsked?: number | undefined;
  readonly kill?: KillFigures | undefined;
}

/** Load statistics with resource usage. */
export interface Sample extends Figures {
  /** Processor time of the load threads, and of all servers that were called. */
  readonly clientCpuMs: number;
  readonly serverCpuMs: number | undefined;
  /** The part of `serverCpuMs` that the nodes' main threads used. */
  readonly mainThreadCpuMs?: number | undefined;
  /** Memory of the server that uses the most; see NodeUsage. */
  readonly bytesMax: number | undefined;
  readonly ownBytes: number | undefined;
  /** Private memory of all server processes together. */
  readonly ownBytesTotal?: number | undefined;
}

/** A phase with its samples, one from each round that reached it. */
export interface Row<Phase> {
  readonly phase: Phase;
  readonly samples: readonly Sample[];
  /** Why there are no samples, if so. */
  readonly absent: string;
}

/** Converts the load threads' result to statistics. */
export function figuresOfThreads(outcome: ThreadOutcome): Figures {
  return {
    ...loadStatsOf(outcome),
    unsent: outcome.unsent,
    refusalP99Ms: LatencyHistogram.sum([outcome.refusals]).percentileMs(0.99),
  };
}

/** Sums up the samples of a row: medians over the rounds, and counts over all of them. */
export function summarize({ samples, absent }: Row<unknown>) {
  const of = (figure: (sample: Sample) => number | undefined) => medianOf(samples.map(figure));
  const sum = (figure: (sample: Sample) => number) =>
    samples.reduce((total, sample) => total + figure(sample), 0);
  const errorsByCode = sumByCode(samples);
  return {
    perSecondAsked: of(({ perSecondAsked }) => perSecondAsked),
    callsPerSecond: median(samples.map(callsPerSecond)),
    p50Ms: of(({ p50Ms }) => p50Ms),
    p99Ms: of(({ p99Ms }) => p99Ms),
    p999Ms: of(({ p999Ms }) => p999Ms),
    clientCpuMicros: of(({ clientCpuMs, answers }) => (clientCpuMs * 1_000) / answers),
    nodeCpuMicros: of(({ serverCpuMs, answers }) => serverCpuMs && (serverCpuMs * 1_000) / answers),
    mainThreadCpuMicros: of(
      ({ mainThreadCpuMs, answers }) => mainThreadCpuMs && (mainThreadCpuMs * 1_000) / answers,
    ),
    nodeMebibytesMax: of(({ bytesMax }) => bytesMax && bytesMax / 2 ** 20),
    nodeOwnMebibytes: of(({ ownBytes }) => ownBytes && ownBytes / 2 ** 20),
    clusterOwnMebibytes: of(({ ownBytesTotal }) => ownBytesTotal && ownBytesTotal / 2 ** 20),
    errors: Object.values(errorsByCode).reduce((total, count) => total + count, 0),
    errorsByCode,
    refusalP99Ms: of(({ refusalP99Ms }) => refusalP99Ms),
    wrong: sum(({ wrong }) => wrong),
    unsent: sum(({ unsent }) => unsent ?? 0),
    kill: medianKill(samples.flatMap(({ kill }) => kill ?? [])),
    /** Throughput in each round. */
    runs: samples.map((sample) => Math.round(sample.callsPerSecond)),
    absent: samples.length === 0 ? absent : undefined,
  };
}

export type Summary = ReturnType<typeof summarize>;

/** The median of a figure's ratios to the same figure in another row, each taken within a round. */
export function ratioTo(
  row: Row<unknown>,
  yardstick: Row<unknown> | undefined,
  figure: (sample: Sample) => number | undefined = callsPerSecond,
): number | undefined {
  const ratios = row.samples.map((sample, round) => {
    const other = yardstick?.samples[round];
    return other && (figure(sample) ?? Number.NaN) / (figure(other) ?? Number.NaN);
  });
  return medianOf(ratios);
}

export function callsPerSecond(sample: Sample): number {
  return sample.callsPerSecond;
}

function sumByCode(samples: readonly Sample[]): Readonly<Record<string, number>> {
  const sums: Record<string, number> = {};
  for (const [code, count] of samples.flatMap(({ errors }) => Object.entries(errors))) {
    sums[code] = (sums[code] ?? 0) + count;
  }
  return sums;
}
