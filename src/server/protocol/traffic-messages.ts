import type { Access, TrafficCount, TrafficList } from '../../model/traffic.ts';

/** Asks a node for its counts. The first `poll-sample` starts the sample on that node. */
export interface SampleRequest {
  readonly operation: 'poll-sample' | 'end-sample';
  /** A random ID of the sample. */
  readonly round: bigint;
}

/** The most frequent names in one list of one node. */
export interface TrafficSummary {
  readonly counts: readonly TrafficCount[];
  /** An upper bound on the requests of any name that is not in `counts`. */
  readonly unlistedMax: number;
}

/** A node's counts since it joined the sample. A node with too many samples refuses with `not-now`. */
export interface SampleReply
  extends Readonly<Record<Access, number>>,
    Readonly<Record<TrafficList, TrafficSummary>> {
  readonly outcome: 'sample';
  readonly sampledMs: number;
}
