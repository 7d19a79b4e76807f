import type { ClusterAnswer } from '../../client/transport/responses.ts';
import { keepsHints, type RepairMode } from '../../model/repair-mode.ts';
import { formatTime } from '../../runtime/format-time.ts';
import { countOf } from '../framework/progress-line.ts';

/**
 * The line of `quorate status` that reports the largest repair backlog and the oldest missed write.
 * `mayLack` is an upper bound on the number of stale keys on a node, but only in a mode with hints.
 */
export function backlogSummary({
  nodes,
  mode,
  lastComparisonTimeMs,
}: Pick<ClusterAnswer, 'mode' | 'lastComparisonTimeMs'> & {
  readonly nodes: readonly Pick<
    ClusterAnswer['nodes'][number],
    'name' | 'liveness' | 'mayLack' | 'mayLackSinceMs'
  >[];
}): string {
  const [worst] = [...nodes].sort((left, right) => right.mayLack - left.mayLack);
  // An unreachable node may hold the only record of which writes other replicas missed.
  const unseen = nodes.filter(({ liveness }) => liveness !== 'up').map(({ name }) => name);
  const unknown = keepsHints(mode as RepairMode)
    ? unseen.length > 0 &&
      `unknown while ${unseen.join(', ')} ${unseen.length === 1 ? 'is' : 'are'} down`
    : `unknown, because mode ${mode} does not track missed writes`;
  if (worst !== undefined && worst.mayLack > 0) {
    const since = Math.min(...nodes.map((node) => node.mayLackSinceMs ?? Number.POSITIVE_INFINITY));
    const known = `${worst.name} may be missing up to ${countOf(worst.mayLack, 'key')}, since ${formatTime(since)}`;
    return unknown ? `copies: ${unknown}; from reachable nodes: ${known}` : `copies: ${known}`;
  }
  if (unseen.length > 0) return `copies: ${unknown}`;
  const compared =
    lastComparisonTimeMs === undefined
      ? ''
      : `; all keys were last compared at ${formatTime(lastComparisonTimeMs)}`;
  return `copies: ${unknown || 'no known repair backlog'}${compared}`;
}
