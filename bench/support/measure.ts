import { formatCount } from '../../src/cli/framework/progress-line.ts';
import { median, medianOf } from './median.ts';
import { mainThreadCpuMsOf, usageOf } from './servers/node-usage.ts';

/**
 * Measures all phases in rounds. Machine speed drifts, so each round runs the phases back to back.
 */
export async function measure<Phase>(
  phases: readonly Phase[],
  {
    rounds,
    signal,
    say,
    describe,
    pidsOf,
    mainPidsOf,
    load,
    reversesEvenRounds,
  }: MeasureOptions<Phase>,
): Promise<readonly Row<Phase>[]> {
  const rows = phases.map((phase) => ({ phase, samples: [] as Sample[] }));
  for (let round = 1; round <= rounds; round++) {
    const ordered = reversesEvenRounds && round % 2 === 0 ? [...rows].reverse() : rows;
    for (const [index, row] of ordered.entries()) {
      const pids = pidsOf(row.phase);
      const mainPids = mainPidsOf?.(row.phase) ?? [];
      const mainBeforeMs = mainThreadCpuMsOf(mainPids);
      const [clientBefore, serversBefore] = [process.cpuUsage(), usageOf(pids)];
      const figures = await load(row.phase);
      const [client, servers] = [process.cpuUsage(clientBefore), usageOf(pids)];
      const mainMs = mainThreadCpuMsOf(mainPids);
      if (signal.aborted) return rows;
      const progress = `${(round - 1) * phases.length + index + 1}/${rounds * phases.length}`;
      const sample = {
        ...figures,
        clientCpuMs: (client.user + client.system) / 1_000,
        serverCpuMs: servers && serversBefore && servers.cpuMs - serversBefore.cpuMs,
        mainThreadCpuMs: mainMs && mainBeforeMs && mainMs - mainBeforeMs,
        bytesMax: servers?.bytesMax,
        privateBytes: servers?.privateBytes,
        privateBytesTotal: servers?.privateBytesTotal,
      };
      row.samples.push(sample);
      say(
        `bench: ${progress} ${describe(row.phase)}: ${formatCount(sample.callsPerSecond)} calls/s`,
      );
    }
  }
  return rows;
}

interface MeasureOptions<Phase> {
  readonly rounds: number;
  /** Alternates the order, so that one cluster's background work does not always slow the same row. */
  readonly reversesEvenRounds?: boolean;
  readonly signal: AbortSignal;
  readonly say: (sentence: string) => void;
  readonly describe: (phase: Phase) => string;
  /** The process ids of the servers. */
  readonly pidsOf: (phase: Phase) => readonly number[];
  /** The processes whose main threads are also measured separately. */
  readonly mainPidsOf?: (phase: Phase) => readonly number[];
  /** Runs one phase. */
  readonly load: (phase: Phase) => Promise<Figures>;
}

/** Statistics of one load. Percentiles are NaN if there were no calls. */
export interface Figures {
  /** The number of successful calls. */
  readonly answers: number;
  readonly callsPerSecond: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  readonly p999Ms?: number;
  /** Failed calls, by error code. */
  readonly errors: Readonly<Record<string, number>>;
  readonly wrong: number;
}

/** Load statistics with resource usage. */
interface Sample extends Figures {
  /** CPU time of the load generator, and of all server processes. */
  readonly clientCpuMs: number;
  readonly serverCpuMs: number | undefined;
  /** The part of `serverCpuMs` that the nodes' main threads used. */
  readonly mainThreadCpuMs?: number | undefined;
  /** Memory of the largest server process; see `NodeUsage`. */
  readonly bytesMax: number | undefined;
  readonly privateBytes: number | undefined;
  /** Private memory of all server processes together. */
  readonly privateBytesTotal?: number | undefined;
}

/** A phase with its samples, one from each round that reached it. */
export interface Row<Phase> {
  readonly phase: Phase;
  readonly samples: readonly Sample[];
}

/** Summarizes a row: rates and latencies are medians over the rounds, and counts are totals. */
export function summarize({ samples }: Row<unknown>) {
  const medianBy = (figure: (sample: Sample) => number | undefined) =>
    medianOf(samples.map(figure));
  const errorsByCode = sumByCode(samples);
  return {
    callsPerSecond: median(samples.map(({ callsPerSecond }) => callsPerSecond)),
    p50Ms: medianBy(({ p50Ms }) => p50Ms),
    p99Ms: medianBy(({ p99Ms }) => p99Ms),
    p999Ms: medianBy(({ p999Ms }) => p999Ms),
    clientCpuMicros: medianBy(({ clientCpuMs, answers }) => (clientCpuMs * 1_000) / answers),
    nodeCpuMicros: medianBy(
      ({ serverCpuMs, answers }) => serverCpuMs && (serverCpuMs * 1_000) / answers,
    ),
    mainThreadCpuMicros: medianBy(
      ({ mainThreadCpuMs, answers }) => mainThreadCpuMs && (mainThreadCpuMs * 1_000) / answers,
    ),
    nodeMebibytesMax: medianBy(({ bytesMax }) => bytesMax && bytesMax / 2 ** 20),
    nodeOwnMebibytes: medianBy(({ privateBytes }) => privateBytes && privateBytes / 2 ** 20),
    clusterOwnMebibytes: medianBy(
      ({ privateBytesTotal }) => privateBytesTotal && privateBytesTotal / 2 ** 20,
    ),
    errors: Object.values(errorsByCode).reduce((total, count) => total + count, 0),
    errorsByCode,
    wrong: samples.reduce((total, { wrong }) => total + wrong, 0),
    /** Throughput in each round. */
    runs: samples.map((sample) => Math.round(sample.callsPerSecond)),
  };
}

export type Summary = ReturnType<typeof summarize>;

/** Divides two rows' medians, which are first rounded as they are printed. */
export function ratioTo(
  row: Row<unknown>,
  baseline: Row<unknown> | undefined,
  figure: 'callsPerSecond' | 'nodeCpuMicros' = 'callsPerSecond',
): number | undefined {
  if (baseline === undefined) return undefined;
  const figureOf = (each: Row<unknown>) => Math.round(summarize(each)[figure] ?? Number.NaN);
  const ratio = figureOf(row) / figureOf(baseline);
  return Number.isFinite(ratio) ? ratio : undefined;
}

export type RatioRange = readonly [lowest: number, highest: number];

/** The range of the two rows' throughput ratios in single rounds. */
export function ratioRange(
  row: Row<unknown>,
  baseline: Row<unknown> | undefined,
): RatioRange | undefined {
  const baselineRates = baseline === undefined ? [] : summarize(baseline).runs;
  const ratios = summarize(row)
    .runs.map((rate, round) => rate / (baselineRates[round] ?? Number.NaN))
    .filter(Number.isFinite);
  return ratios.length === 0 ? undefined : [Math.min(...ratios), Math.max(...ratios)];
}

export function formatRatioRange(range: RatioRange | undefined): string | undefined {
  return range?.map((ratio) => ratio.toFixed(2)).join(' to ');
}

function sumByCode(samples: readonly Sample[]): Readonly<Record<string, number>> {
  const sums: Record<string, number> = {};
  for (const [code, count] of samples.flatMap(({ errors }) => Object.entries(errors))) {
    sums[code] = (sums[code] ?? 0) + count;
  }
  return sums;
}
