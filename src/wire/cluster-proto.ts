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

/** One node's view of the cluster: DescribeClusterResponse with plain numbers and strings. */
export interface DescribedCluster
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
  /** Rebuild progress; `undefined` if no rebuild is running. */
  readonly rebuild: RebuildProgress | undefined;
  /** Keys with corrupt records that await repair. */
  readonly damagedKeys: number;
  /** When the last scrub completed; `undefined` if none has since startup. */
  readonly lastScrubTimeMs: number | undefined;
  /** When anti-entropy last completed with every other replica; `undefined` if never. */
  readonly lastComparisonTimeMs: number | undefined;
  readonly nodes: readonly DescribedNode[];
}

interface RebuildProgress {
  readonly sourcesDone: number;
  readonly sources: number;
  readonly keysCopied: number;
}

export function clusterFromWire(response: DescribeClusterResponse): DescribedCluster {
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
    nodes: response.nodes.map(nodeFromWire),
  };
}

const nodeStatuses = enumWords(DescribeClusterResponse_Status).words;
const clockVerdicts = enumWords(DescribeClusterResponse_ClockVerdict).words;

/** The protobuf value of each ring action. */
export const ringActions = enumWords(ChangeRingRequest_Action).values;
export type RingAction = keyof typeof ringActions;
/** The parameters of a ring change. */
export type RingChangeParameters = Omit<ChangeRingRequest, 'action'>;

/** One node as another sees it. */
export interface DescribedNode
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
  /** The node's report on itself; absent if it is unreachable. */
  readonly health?: NodeDescription['health'];
  readonly hintsWaiting: number;
  /** Hints stored for this node across all reachable nodes. */
  readonly missedWrites: number;
  /** Known upper bound on the node's stale or missing keys. */
  readonly mayLack: number;
  /** Since when keys may be stale, in Unix milliseconds; `undefined` if none are. */
  readonly mayLackSinceMs: number | undefined;
  /** How many keys it holds, tombstones included; `undefined` if not known. */
  readonly entries: number | undefined;
  readonly roundTripMs: number | undefined;
  readonly clockAheadMs: number | undefined;
}

function nodeFromWire(node: NodeDescription): DescribedNode {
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
