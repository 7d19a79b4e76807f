import { type ZoneTolerance, zoneTolerance } from '../../../../model/zone-tolerance.ts';
import type { ClusterAnswer } from '../../../../wire/cluster-proto.ts';
import { roundMs } from '../../../../wire/explanation-proto.ts';
import { changeObstacle, changeSummary } from '../../../status/change-summary.ts';
import type { Headline } from '../../../status/cluster-sight.ts';
import { headlineOf, type QuorumReach, quorumReach } from '../../../status/health-summary.ts';
import { failureLines } from '../../../status/request-failures.ts';

/** What the page asks for once a second. The page is compiled against these types too. */
export interface DashboardState extends ClusterAnswer {
  readonly headline: Headline;
  /** The kinds of requests that are failing, with error codes and nodes. */
  readonly failures: readonly string[];
  /** Absent if the ring has no zones. */
  readonly zones: ZoneTolerance | undefined;
  /** The signed-in user; absent if the cluster has no users. */
  readonly user?: string | undefined;
  /** What is being done to the ring, and what is in the way of it. */
  readonly change: ChangeState | undefined;
  /** For each of the token ranges, which calls at QUORUM it can take. */
  readonly reach: readonly QuorumReach[];
  /** The seconds that the page has not seen yet. */
  readonly activity: readonly ActivityPoint[];
}

interface ChangeState {
  readonly sentence: string;
  readonly obstacle: string | undefined;
  /** The part that is done, 0 to 1; `undefined` where nobody can tell. */
  readonly done: number | undefined;
}

/** One second of the whole cluster. JSON leaves out the percentile of a second without such calls. */
export interface ActivityPoint {
  readonly timeMs: number;
  readonly reads: number;
  readonly writes: number;
  /** How many of both failed through no fault of their callers. */
  readonly failed: number;
  readonly readMsP99?: number | undefined;
  readonly writeMsP99?: number | undefined;
}

/** Judges what a node sees. */
export function dashboardState(
  cluster: ClusterAnswer,
  activity: readonly ActivityPoint[],
): DashboardState {
  const { tokenRanges, nodes } = cluster;
  const reach = tokenRanges.map((range) => quorumReach(range, nodes));
  const change = changeState(cluster.ringChange);
  const headline = headlineOf(cluster);
  return {
    ...cluster,
    headline,
    failures: failureLines(cluster),
    zones: zoneTolerance(cluster),
    change,
    reach,
    activity: activity.map(pointOf),
  };
}

function changeState(change: ClusterAnswer['ringChange']): ChangeState | undefined {
  if (change === undefined) return undefined;
  const { tokensLeft, tokensTotal } = change;
  return {
    sentence: changeSummary(change),
    obstacle: changeObstacle(change),
    done: tokensTotal === 0 ? undefined : 1 - tokensLeft / tokensTotal,
  };
}

/** Only what is shown: a page that has just been opened gets 900 of them. */
function pointOf({ readMsP99, writeMsP99, ...counts }: ActivityPoint): ActivityPoint {
  const { timeMs, reads, writes, failed } = counts;
  return {
    timeMs,
    reads,
    writes,
    failed,
    readMsP99: roundMs(readMsP99),
    writeMsP99: roundMs(writeMsP99),
  };
}
