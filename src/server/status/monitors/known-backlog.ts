import { tokenCount } from '../../../model/partitioner.ts';
import type { RingView } from '../../../model/ring.ts';
import type { RepairBacklog } from '../../hinted-handoff/repair-backlog.ts';
import type { LinkSet } from '../../peers/link-set.ts';
import type { ReplicaBacklog } from '../../protocol/heartbeat-stats.ts';

interface BacklogComponents {
  readonly backlog: Pick<RepairBacklog, 'backlogOf'>;
  readonly links: Pick<LinkSet, 'linkTo'>;
  readonly ring: RingView;
}

/** The repair backlog for one replica, aggregated over all reachable nodes. */
export interface KnownBacklog {
  /** The number of hints stored for the replica. */
  readonly missedWrites: number;
  /** Estimated upper bound on the keys whose latest value the replica is missing. */
  readonly mayLack: number;
  /** Unix time of the oldest backlog entry; `undefined` if the backlog is empty. */
  readonly sinceMs: number | undefined;
}

/**
 * Combines the local backlog for `target` with those in the heartbeats of live peers.
 *
 * @param entries the target's key count. Every key of a dirty token counts as possibly missing.
 */
export function knownBacklog(
  { backlog, links, ring }: BacklogComponents,
  target: string,
  entries: number,
): KnownBacklog {
  const backlogs: ReplicaBacklog[] = [backlog.backlogOf(target) ?? []].flat();
  for (const node of ring.current.nodes) {
    const link = links.linkTo(node);
    if (link?.isLive() === true) backlogs.push(...(link.heartbeatStats?.backlogs ?? []));
  }
  const forTarget = backlogs.filter(({ node }) => node === target);
  const missedWrites = forTarget.reduce((total, { count }) => total + count, 0);
  const dirty = Math.max(0, ...forTarget.map(({ dirtyTokens }) => dirtyTokens));
  const held = ring.current.tokensHeld(target).tokens().length || tokenCount;
  return {
    missedWrites,
    mayLack: missedWrites + Math.ceil((entries * Math.min(dirty, held)) / held),
    sinceMs:
      forTarget.length === 0 ? undefined : Math.min(...forTarget.map(({ sinceMs }) => sinceMs)),
  };
}
