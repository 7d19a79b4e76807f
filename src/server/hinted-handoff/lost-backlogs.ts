/**
 * Detects that another node's repair backlog is gone for good. That backlog may have been the only
 * record of a missed write, so the affected replicas are marked dirty in all their tokens.
 *
 * A node that returns from a crash or rebuilds its disk accounts for its own backlog.
 */
import { reached } from '../../base/rare-paths.ts';
import type { RepairMode } from '../../model/repair-mode.ts';
import type { Ring, RingKeeper } from '../../model/ring.ts';
import type { LinkSet } from '../peers/link-set.ts';
import type { DirtyTokens } from './dirty-tokens.ts';

/** Dependencies of {@link watchLostBacklogs}. */
export interface LostBacklogsContext {
  readonly node: string;
  readonly mode: RepairMode;
  readonly ring: RingKeeper;
  readonly links: Pick<LinkSet, 'onLive' | 'linkTo'>;
  readonly dirty: Pick<DirtyTokens, 'markLostBacklog'>;
}

export function watchLostBacklogs({ node, mode, ring, links, dirty }: LostBacklogsContext): void {
  // A failed write of the marks is reported as a fatal disk failure.
  const mark = (targets: readonly string[]) => dirty.markLostBacklog(targets).catch(ignore);
  ring.onChange((after, before) => {
    if (!after.nodes.includes(node) || !mayHaveLostBacklog(before, after)) return;
    // Without repairs, only the marks that a running leaver could not hand off are restored.
    if (mode === 'NONE' && !before.change?.without.some((lost) => after.nodes.includes(lost)))
      return;
    reached('repair: node leaves without its backlog');
    // Marking every node also covers those that are down, or crash before their marks are durable.
    void mark(after.nodes);
  });
  if (mode === 'NONE') return;
  const inMemoryIncarnations = new Map<string, bigint>();
  links.onLive((peer) => {
    const welcome = links.linkTo(peer)?.welcome;
    if (welcome?.data.id !== '') return;
    const former = inMemoryIncarnations.get(peer) ?? welcome.incarnation;
    inMemoryIncarnations.set(peer, welcome.incarnation);
    if (former !== welcome.incarnation) void mark([node]);
  });
}

/**
 * A leaving node hands off its whole backlog unless the operator has declared a node lost. A node
 * that has skipped epochs cannot know whether that happened.
 */
function mayHaveLostBacklog(before: Ring, after: Ring): boolean {
  if (before.nodes.every((node) => after.nodes.includes(node))) return false;
  return after.epoch > before.epoch + 1 || before.change?.without.length !== 0;
}

function ignore(): void {}
