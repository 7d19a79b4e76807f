import {
  type ChangeRingRequest,
  ChangeRingRequest_Action,
  type DescribeClusterResponse,
  DescribeClusterResponse_ClockVerdict,
  DescribeClusterResponse_Status,
  type NodeDescription,
  NodeDescription_Liveness,
} from '../../generated/quorate/v1/cluster.ts';
import { enumWords } from './enum-words.ts';
import { timestampToMs } from './version-proto.ts';

/** The cluster as one node sees it; the contract describes what is not here. */
export interface ClusterAnswer
  extends Omit<
    DescribeClusterResponse,
    | 'status'
    | 'clock'
    | 'entries'
    | 'rebuild'
    | 'damagedKeys'
    | 'lastScrubTime'
    | 'lastComparisonTime'
    | 'nodes'
  > {
  readonly status: 'initializing' | 'ready' | 'draining';
  readonly clock: 'agrees' | 'uncompared' | 'apart';
  readonly entries: number;
  /** How far the rebuild of a lost disk has come; `undefined` if none is going on. */
  readonly rebuild: RebuildAnswer | undefined;
  /** How many keys wait to be healed. */
  readonly damagedKeys: number;
  /** When all records were last checked; `undefined` if never in this run. */
  readonly lastScrubTimeMs: number | undefined;
  /** When the node last compared all it holds with each other replica; `undefined` if it never did. */
  readonly lastComparisonTimeMs: number | undefined;
  readonly nodes: readonly NodeAnswer[];
}

interface RebuildAnswer {
  readonly sourcesDone: number;
  readonly sources: number;
  readonly keysCopied: number;
}

export function clusterAnswer(response: DescribeClusterResponse): ClusterAnswer {
  const { damagedKeys, lastScrubTime, lastComparisonTime, rebuild, ...same } = response;
  return {
    ...same,
    rebuild: rebuild && { ...rebuild, keysCopied: Number(rebuild.keysCopied) },
    damagedKeys: Number(damagedKeys),
    lastScrubTimeMs: timestampToMs(lastScrubTime),
    lastComparisonTimeMs: timestampToMs(lastComparisonTime),
    status: nodeStatuses[response.status] ?? 'initializing',
    clock: clockVerdicts[response.clock] ?? 'uncompared',
    entries: Number(response.entries),
    nodes: response.nodes.map(nodeAnswer),
  };
}

const nodeStatuses = enumWords(DescribeClusterResponse_Status).words;
const clockVerdicts = enumWords(DescribeClusterResponse_ClockVerdict).words;

/** What can be done with the ring, and how the contract says it. */
export const ringActions = enumWords(ChangeRingRequest_Action).values;
export type RingAction = keyof typeof ringActions;
/** Which tokens go where. */
export type RingWish = Omit<ChangeRingRequest, 'action'>;

/** One node as another sees it. */
export interface NodeAnswer
  extends Omit<
    NodeDescription,
    | 'liveness'
    | 'health'
    | 'hintsWaiting'
    | 'missedWrites'
    | 'mayLack'
    | 'mayLackSince'
    | 'entries'
    | 'roundTripMilliseconds'
    | 'clockAheadMilliseconds'
  > {
  readonly liveness: 'up' | 'down' | 'unknown';
  /** The node's report on itself; absent if it is unreachable or runs an older release. */
  readonly health?: NodeDescription['health'];
  readonly hintsWaiting: number;
  /** How many missed writes all nodes that can be reached keep for it. */
  readonly missedWrites: number;
  /** Of how many keys it may lack the newest value, at most, as far as anybody knows. */
  readonly mayLack: number;
  /** Since when, in milliseconds since 1970; `undefined` if it lacks nothing. */
  readonly mayLackSinceMs: number | undefined;
  /** How many keys it holds, tombstones included; `undefined` if not known. */
  readonly entries: number | undefined;
  readonly roundTripMs: number | undefined;
  readonly clockAheadMs: number | undefined;
}

function nodeAnswer(node: NodeDescription): NodeAnswer {
  const { roundTripMilliseconds, clockAheadMilliseconds, liveness, entries, ...rest } = node;
  const { mayLackSince, ...same } = rest;
  return {
    ...same,
    liveness: livenesses[liveness] ?? 'unknown',
    hintsWaiting: Number(node.hintsWaiting),
    missedWrites: Number(node.missedWrites),
    mayLack: Number(node.mayLack),
    mayLackSinceMs: timestampToMs(mayLackSince),
    entries: entries === undefined ? undefined : Number(entries),
    registered: node.registered,
    roundTripMs: roundTripMilliseconds,
    clockAheadMs: clockAheadMilliseconds,
  };
}

const livenesses = enumWords(NodeDescription_Liveness).words;
