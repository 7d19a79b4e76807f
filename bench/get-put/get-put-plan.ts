import type { ConsistencyLevel } from '../../src/model/choices.ts';
import type { Intensity } from '../load/load-spec.ts';
import type { Storage } from '../servers/cluster.ts';
import { type Row, ratioTo, type Sample, type Summary, summarize } from './measure.ts';

/** An operation that `npm run bench` measures. */
export type Operation =
  | { readonly kind: 'echo'; readonly name: string }
  | {
      readonly kind: 'cluster';
      /** Such as `get QUORUM`, `put ONE, on disk` or `80% get QUORUM`. */
      readonly name: string;
      readonly level: ConsistencyLevel;
      /** The share of calls that read; the others write. */
      readonly readShare: number;
      readonly cluster: Storage | 'running';
    };

interface OperationOptions {
  readonly levels: readonly ConsistencyLevel[];
  /** The share of gets when they are mixed with puts; `undefined` measures both separately. */
  readonly readShare: number | undefined;
  readonly clusters: readonly (Storage | 'running')[];
  /** Whether the echo server is measured too. */
  readonly echo: boolean;
}

/** Lists the optional echo baseline, then each operation in memory followed by on disk. */
export function operationsOf({
  levels,
  readShare,
  clusters,
  echo,
}: OperationOptions): readonly Operation[] {
  const shares = readShare === undefined ? [1, 0] : [readShare];
  const operations = shares.flatMap((share) =>
    levels.flatMap((level) =>
      clusters.map((cluster) => {
        const name = `${describeShare(share)} ${level}${cluster === 'disk' ? ', on disk' : ''}`;
        return { kind: 'cluster', name, level, readShare: share, cluster } as const;
      }),
    ),
  );
  return echo ? [{ kind: 'echo', name: 'echo' }, ...operations] : operations;
}

function describeShare(share: number): string {
  if (share === 1) return 'get';
  return share === 0 ? 'put' : `${Math.round(share * 100)}% get`;
}

/** One operation at one intensity. */
export interface Phase {
  readonly operation: Operation;
  readonly intensity: Intensity;
}

/** Lists the phases of one round: every operation at each intensity. */
export function planRound(
  intensities: readonly Intensity[],
  operations: readonly Operation[],
): readonly Phase[] {
  return intensities.flatMap((intensity) =>
    operations.map((operation) => ({ operation, intensity })),
  );
}

/** Returns a label such as `get QUORUM, 16 in flight`. */
export function describePhase({ operation, intensity }: Phase): string {
  if (intensity.kind === 'closed') return `${operation.name}, ${intensity.inFlight} in flight`;
  if (intensity.kind === 'open') return `${operation.name}, ${intensity.perSecond}/s offered`;
  return `${operation.name}, ${Math.round(intensity.ofPeak * 100)}% of peak`;
}

/** Resolves a phase's intensity to a pace. A share refers to the samples of the current round. */
export function paceOf({ operation, intensity }: Phase, roundSamples: ReadonlyMap<Phase, Sample>) {
  if (intensity.kind !== 'share') return intensity;
  const rates = [...roundSamples].map(([phase, sample]) =>
    isClosedLoopOf(operation, phase) ? sample.callsPerSecond : 0,
  );
  const perSecond = Math.max(1, Math.round(Math.max(0, ...rates) * intensity.ofPeak));
  return { kind: 'open', perSecond } as const;
}

function isClosedLoopOf(operation: Operation, phase: Phase): boolean {
  return phase.operation === operation && phase.intensity.kind === 'closed';
}

/** One row of the result. */
export interface GetPutResult extends Summary {
  readonly operation: string;
  /** Set for a closed loop. An open loop has `perSecondAsked` instead. */
  readonly inFlight: number | undefined;
  /** Throughput relative to the echo server, if it was measured. */
  readonly ratioToEcho: number | undefined;
  /** p99 latency relative to the echo server. */
  readonly p99RatioToEcho: number | undefined;
  /** For an open loop: throughput relative to peak closed-loop throughput. */
  readonly ratioToClosed: number | undefined;
  /** For an operation on disk: throughput relative to the same operation in memory. */
  readonly ratioToMemory: number | undefined;
}

/** Summarizes each row. Omits rows that have no samples because the run was interrupted. */
export function resultsOf(rows: readonly Row<Phase>[]): readonly GetPutResult[] {
  return rows
    .filter(({ samples }) => samples.length > 0)
    .map((row) => {
      const { operation, intensity } = row.phase;
      const sameIntensity = rows.filter((other) => other.phase.intensity === intensity);
      const echo = sameIntensity.find((other) => other.phase.operation.kind === 'echo');
      const inMemory = sameIntensity.find((other) =>
        isInMemoryCounterpart(operation, other.phase.operation),
      );
      return {
        operation: operation.name,
        inFlight: intensity.kind === 'closed' ? intensity.inFlight : undefined,
        ...summarize(row),
        ratioToEcho: ratioTo(row, echo),
        p99RatioToEcho: ratioTo(row, echo, 'p99Ms'),
        ratioToClosed: intensity.kind === 'closed' ? undefined : ratioToClosed(row, rows),
        ratioToMemory: ratioTo(row, inMemory),
      };
    });
}

function ratioToClosed(row: Row<Phase>, rows: readonly Row<Phase>[]): number | undefined {
  const closed = rows.filter(({ phase }) => isClosedLoopOf(row.phase.operation, phase));
  const ratios = closed.flatMap((each) => ratioTo(row, each) ?? []);
  return ratios.length === 0 ? undefined : Math.min(...ratios);
}

function isInMemoryCounterpart(operation: Operation, other: Operation): boolean {
  return (
    operation.kind === 'cluster' &&
    other.kind === 'cluster' &&
    operation.cluster === 'disk' &&
    other.cluster === 'memory' &&
    operation.level === other.level &&
    operation.readShare === other.readShare
  );
}
