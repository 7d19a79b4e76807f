import { tokenCount } from '../../model/partitioner.ts';
import type { RingView } from '../../model/ring.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import type { LinkSet } from '../peers/link-set.ts';
import type { ReplicaBacklog } from '../protocol/heartbeat-stats.ts';

interface BacklogComponents {
  readonly ledger: Pick<RepairBacklog, 'backlogOf'>;
  readonly links: Pick<LinkSet, 'linkTo'>;
  readonly ring: RingView;
}

/** What a node may lack, as far as all nodes know that can be reached. */
export interface KnownBacklog {
  /** How many missed writes are kept for it. */
  readonly missedWrites: number;
  /** Of how many keys it may lack the newest value, at most. */
  readonly mayLack: number;
  /** Since when, in milliseconds since 1970; `undefined` if it lacks nothing. */
  readonly sinceMs: number | undefined;
}

/**
 * Puts together what this node and the others know.
 *
 * @param entries how many keys the node holds: of a dirty token it may lack all.
 */
export function knownBacklog(
  { ledger, links, ring }: BacklogComponents,
  target: string,
  entries: number,
): KnownBacklog {
  const debts: ReplicaBacklog[] = [ledger.backlogOf(target) ?? []].flat();
  for (const node of ring.current.nodes) {
    const link = links.linkTo(node);
    if (link?.isLive() === true) debts.push(...(link.news?.debts ?? []));
  }
  const own = debts.filter(({ node }) => node === target);
  const missedWrites = own.reduce((total, { count }) => total + count, 0);
  const dirty = Math.max(0, ...own.map(({ dirtyTokens }) => dirtyTokens));
  const held = ring.current.tokensHeld(target).tokens().length || tokenCount;
  return {
    missedWrites,
    mayLack: missedWrites + Math.ceil((entries * Math.min(dirty, held)) / held),
    sinceMs: own.length === 0 ? undefined : Math.min(...own.map(({ sinceMs }) => sinceMs)),
  };
}
