import { type ZoneTolerance, zoneTolerance } from '../../../../model/zone-tolerance.ts';
import type { DescribedCluster } from '../../../../wire/cluster-proto.ts';
import { roundMs } from '../../../../wire/explanation-proto.ts';
import { blockedChange } from '../../../status/blocked-procedures.ts';
import { changeObstacle, changeSummary } from '../../../status/change-summary.ts';
import { type QuorumReach, quorumReach, summarizeHealth } from '../../../status/health-summary.ts';
import type { HealthSummary } from '../../../status/observed-cluster.ts';
import { failureLines } from '../../../status/request-failures.ts';

/** The JSON that the dashboard polls every second. The dashboard compiles against these types. */
export interface DashboardState extends DescribedCluster {
  readonly headline: HealthSummary;
  /** The kinds of requests that are failing, with error codes and nodes. */
  readonly failures: readonly string[];
  /** Absent if the ring has no zones. */
  readonly zones: ZoneTolerance | undefined;
  /** The signed-in user; absent if the cluster has no users. */
  readonly user?: string | undefined;
  /** The ring change in progress, and anything that blocks it. */
  readonly change: ChangeState | undefined;
  /** QUORUM availability of each token range. */
  readonly reach: readonly QuorumReach[];
  /** The samples since the previous poll. */
  readonly activity: readonly ActivityPoint[];
}

interface ChangeState {
  readonly sentence: string;
  readonly obstacle: string | undefined;
  /** Progress from 0 to 1; `undefined` if unknown. */
  readonly done: number | undefined;
}

/** One second of cluster-wide traffic. A percentile is omitted if there were no such calls. */
export interface ActivityPoint {
  readonly timeMs: number;
  readonly reads: number;
  readonly writes: number;
  /** Reads and writes that failed with a server-side error. */
  readonly failed: number;
  readonly readMsP99?: number | undefined;
  readonly writeMsP99?: number | undefined;
}

/** Derives the dashboard state from one node's view of the cluster. */
export function dashboardState(
  cluster: DescribedCluster,
  activity: readonly ActivityPoint[],
): DashboardState {
  const { tokenRanges, nodes } = cluster;
  const reach = tokenRanges.map((range) => quorumReach(range, nodes));
  const change = changeState(cluster);
  const headline = summarizeHealth(cluster);
  const zones = zoneTolerance(cluster);
  const hasWarnings = cluster.warnings.length > 0 || zones?.isTolerant === false;
  // The progress bar of a ring change already shows its obstacle.
  const duplicate = change?.obstacle && blockedChange(cluster);
  return {
    ...cluster,
    headline: headline.tone === 'good' && hasWarnings ? { ...headline, tone: 'warning' } : headline,
    warnings: cluster.warnings.filter((message) => message !== duplicate),
    failures: failureLines(cluster),
    zones,
    change,
    reach,
    activity: activity.map(pointOf),
  };
}

function changeState(cluster: DescribedCluster): ChangeState | undefined {
  const change = cluster.ringChange;
  if (change === undefined) return undefined;
  const { tokensLeft, tokensTotal } = change;
  return {
    sentence: changeSummary(change),
    obstacle: changeObstacle(change, cluster),
    done: tokensTotal === 0 ? undefined : 1 - tokensLeft / tokensTotal,
  };
}

/** Keeps only displayed fields, because the first poll returns up to 900 samples. */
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
