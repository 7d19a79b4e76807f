/** Samples of client traffic: the request for one, and its reports. */

/** The bounds and defaults of a sample. */
export const sampleLimits = {
  durationMsMin: 1_000,
  durationMsDefault: 10_000,
  durationMsMax: 300_000,
  rowsDefault: 10,
  rowsMax: 100,
  /** How many samples one node takes part in at once. */
  concurrentMax: 4,
} as const;

export interface SampleQuery {
  readonly durationMs: number;
  /** The maximum length of each list. */
  readonly limit: number;
}

export type Access = 'reads' | 'writes';

/** The lists of a sample. */
export const trafficLists = ['keys', 'prefixes', 'callers'] as const;

export type TrafficList = (typeof trafficLists)[number];

/** Builds an object with one value per list. */
export function perList<Value>(create: (list: TrafficList) => Value): Record<TrafficList, Value> {
  return { keys: create('keys'), prefixes: create('prefixes'), callers: create('callers') };
}

/** The requests of one key, prefix or caller. `reads` and `writes` are lower bounds. */
export interface TrafficCount extends Readonly<Record<Access, number>> {
  readonly name: Uint8Array;
  /** An upper bound on the number of further requests; 0 if the counts are exact. */
  readonly uncountedMax: number;
}

/** Why a node's requests are missing from a sample, as the predicate of a sentence. */
const missingReasons = {
  unreachable: 'is down or not responding',
  busy: `is busy with ${sampleLimits.concurrentMax} other samples`,
  partial: 'joined the sample late',
} as const;

export type MissingReason = keyof typeof missingReasons;

/** The requests of the whole cluster since the start of a sample. The totals are exact. */
export interface TrafficReport
  extends Readonly<Record<Access, number>>,
    Readonly<Record<TrafficList, readonly TrafficCount[]>> {
  readonly elapsedMs: number;
  /** The nodes whose requests are all counted. */
  readonly nodes: readonly string[];
  readonly missing: readonly { readonly node: string; readonly reason: MissingReason }[];
}

/** Explains a gap in a report. */
export function describeMissing({ node, reason }: TrafficReport['missing'][number]): string {
  return `${node} ${missingReasons[reason]}, so requests sent to it are missing`;
}

/** Formats a share of all requests. Shows a range if uncounted requests could change the figure. */
export function formatTrafficShare(
  { reads, writes, uncountedMax }: Omit<TrafficCount, 'name'>,
  total: number,
): string {
  const percent = (count: number): string => ((100 * count) / total).toFixed(1);
  const [low, high] = [percent(reads + writes), percent(reads + writes + uncountedMax)];
  return low === high ? `${low}%` : `${low}-${high}%`;
}
