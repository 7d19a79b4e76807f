import { type ZoneTolerance, zoneTolerance } from '../../../../model/zone-tolerance.ts';
import type { DescribedCluster } from '../../../../wire/cluster-proto.ts';
import { blockedChange } from '../../../status/blocked-procedures.ts';
import { changeObstacle, changeSummary } from '../../../status/change-summary.ts';
import { type QuorumReach, quorumReach, summarizeHealth } from '../../../status/health-summary.ts';
import type { HealthSummary } from '../../../status/observed-cluster.ts';
import { failureLines } from '../../../status/request-failures.ts';
import type { ActivitySample } from '../../metrics/activity-sample.ts';

/** The JSON that the dashboard polls every second. The dashboard compiles against these types. */
export interface DashboardState extends DescribedCluster {
  readonly headline: HealthSummary;
  /** The kinds of requests that are failing, with error codes and nodes. */
  readonly failures: readonly string[];
  /** Absent if the ring has no zones. */
  readonly zones: ZoneTolerance | undefined;
  /** The signed-in user; absent if the cluster has no users. */
  readonly user?: string | undefined;
  /** Changes whenever the user's permissions do; absent if the cluster has no users. */
  readonly access?: string | undefined;
  /** The ring change in progress, and anything that blocks it. */
  readonly change: ChangeState | undefined;
  /** QUORUM availability of each token range. */
  readonly reach: readonly QuorumReach[];
  /** The samples since the previous poll. */
  readonly activity: readonly ActivitySample[];
}

interface ChangeState {
  readonly sentence: string;
  readonly obstacle: string | undefined;
  /** Progress from 0 to 1; `undefined` if unknown. */
  readonly done: number | undefined;
}

/** Derives the dashboard state from one node's view of the cluster. */
export function dashboardState(
  cluster: DescribedCluster,
  activity: readonly ActivitySample[],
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
    activity,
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
