import type { ConsistencyLevel } from '../src/model/choices.ts';
import {
  callsPerSecond,
  type Row,
  ratioTo,
  type Sample,
  type Summary,
  summarize,
} from './measure.ts';
import { medianOf } from './median.ts';
import type { Place } from './servers.ts';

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
      readonly place: Place | 'running';
    };

interface Scope {
  readonly levels: readonly ConsistencyLevel[];
  /** The share of gets when they are mixed with puts; `undefined` measures both separately. */
  readonly readShare: number | undefined;
  readonly places: readonly (Place | 'running')[];
  /** Whether the bare echo is measured too. */
  readonly echo: boolean;
}

/** Lists the optional echo baseline, then each operation in memory followed by on disk. */
export function operationsOf({ levels, readShare, places, echo }: Scope): readonly Operation[] {
  const shares = readShare === undefined ? [1, 0] : [readShare];
  const operations = shares.flatMap((share) =>
    levels.flatMap((level) =>
      places.map((place) => {
        const name = `${describeShare(share)} ${level}${place === 'disk' ? ', on disk' : ''}`;
        return { kind: 'cluster', name, level, readShare: share, place } as const;
      }),
    ),
  );
  return echo ? [{ kind: 'echo', name: 'echo' }, ...operations] : operations;
}

function describeShare(share: number): string {
  if (share === 1) return 'get';
  return share === 0 ? 'put' : `${Math.round(share * 100)}% get`;
}

/** How hard to load: callers per connection, or calls per second. */
export type Intensity = { readonly kind: 'closed'; readonly inFlight: number } | OpenIntensity;

export type OpenIntensity =
  | { readonly kind: 'open'; readonly perSecond: number }
  /** A fraction of the operation's peak closed-loop throughput in the same round. */
  | { readonly kind: 'share'; readonly ofClosed: number };

/** One operation at one intensity. */
export interface OwnPhase {
  readonly operation: Operation;
  readonly intensity: Intensity;
}

/** One round: for each intensity, each operation. */
export function planOwn(
  intensities: readonly Intensity[],
  operations: readonly Operation[],
): readonly OwnPhase[] {
  return intensities.flatMap((intensity) =>
    operations.map((operation) => ({ operation, intensity })),
  );
}

/** `get QUORUM, 16 in flight`. */
export function describePhase({ operation, intensity }: OwnPhase): string {
  if (intensity.kind === 'closed') return `${operation.name}, ${intensity.inFlight} in flight`;
  if (intensity.kind === 'open') return `${operation.name}, ${intensity.perSecond}/s asked`;
  return `${operation.name}, ${Math.round(intensity.ofClosed * 100)}% asked`;
}

/** Resolves a phase's intensity to a pace. @param sofar the samples of the current round. */
export function paceOf({ operation, intensity }: OwnPhase, sofar: ReadonlyMap<OwnPhase, Sample>) {
  if (intensity.kind !== 'share') return intensity;
  const rates = [...sofar].map(([phase, sample]) =>
    isClosedOf(operation, phase) ? sample.callsPerSecond : 0,
  );
  const perSecond = Math.max(1, Math.round(Math.max(0, ...rates) * intensity.ofClosed));
  return { kind: 'open', perSecond } as const;
}

function isClosedOf(operation: Operation, phase: OwnPhase): boolean {
  return phase.operation === operation && phase.intensity.kind === 'closed';
}

/** One row of the result. */
export interface OwnResult extends Summary {
  readonly operation: string;
  /** For a closed loop; an open one has `perSecondAsked`. */
  readonly inFlight: number | undefined;
  /** Throughput as a share of the echo's, if that was measured; 1 for the echo itself. */
  readonly ratioToEcho: number | undefined;
  /** The same for the 99th percentile of latency. */
  readonly p99RatioToEcho: number | undefined;
  /** For an open loop: throughput relative to peak closed-loop throughput. */
  readonly ratioToClosed: number | undefined;
  /** Throughput as a share of the same operation in memory; only for operations on disk. */
  readonly ratioToMemory: number | undefined;
}

/** Sums up the measurements, without rows for which an interruption left no samples. */
export function resultsOf(rows: readonly Row<OwnPhase>[]): readonly OwnResult[] {
  return rows
    .filter(({ samples }) => samples.length > 0)
    .map((row) => {
      const { operation, intensity } = row.phase;
      const beside = rows.filter((other) => other.phase.intensity === intensity);
      const echo = beside.find((other) => other.phase.operation.kind === 'echo');
      const inMemory = beside.find((other) => isInMemoryOf(operation, other.phase.operation));
      return {
        operation: operation.name,
        inFlight: intensity.kind === 'closed' ? intensity.inFlight : undefined,
        ...summarize(row),
        ratioToEcho: ratioTo(row, echo),
        p99RatioToEcho: ratioTo(row, echo, ({ p99Ms }) => p99Ms),
        ratioToClosed: intensity.kind === 'closed' ? undefined : ratioToClosed(row, rows),
        ratioToMemory: ratioTo(row, inMemory),
      };
    });
}

function ratioToClosed(row: Row<OwnPhase>, rows: readonly Row<OwnPhase>[]): number | undefined {
  const closed = rows.filter(({ phase }) => isClosedOf(row.phase.operation, phase));
  if (closed.length === 0) return undefined;
  const ratios = row.samples.map((sample, round) => {
    const rates = closed.flatMap(({ samples }) => samples[round] ?? []).map(callsPerSecond);
    return sample.callsPerSecond / Math.max(...rates);
  });
  return medianOf(ratios);
}

/** Whether `other` is the same operation in memory. */
function isInMemoryOf(operation: Operation, other: Operation): boolean {
  return (
    operation.kind === 'cluster' &&
    other.kind === 'cluster' &&
    operation.place === 'disk' &&
    other.place === 'memory' &&
    operation.level === other.level &&
    operation.readShare === other.readShare
  );
}
