import type { ClusterAnswer } from '../../client/transport/responses.ts';
import { formatTime } from '../../runtime/format-time.ts';
import { countOf } from '../framework/progress-line.ts';

/** How complete the copies of the keys are: how much any of them may lack at most, and since when. */
export function backlogSummary({
  nodes,
  lastComparisonTimeMs,
}: Pick<ClusterAnswer, 'lastComparisonTimeMs'> & {
  readonly nodes: readonly Pick<
    ClusterAnswer['nodes'][number],
    'name' | 'liveness' | 'mayLack' | 'mayLackSinceMs'
  >[];
}): string {
  const [worst] = [...nodes].sort((left, right) => right.mayLack - left.mayLack);
  // An unreachable node may hold the only record of which writes other replicas missed.
  const unseen = nodes.filter(({ liveness }) => liveness !== 'up').map(({ name }) => name);
  const unknown =
    unseen.length > 0 &&
    `unknown while ${unseen.join(', ')} ${unseen.length === 1 ? 'is' : 'are'} down`;
  if (worst !== undefined && worst.mayLack > 0) {
    const since = Math.min(...nodes.map((node) => node.mayLackSinceMs ?? Number.POSITIVE_INFINITY));
    const known = `${worst.name} may lack up to ${countOf(worst.mayLack, 'key')}, since ${formatTime(since)}`;
    return unknown ? `copies: ${unknown}; from reachable nodes: ${known}` : `copies: ${known}`;
  }
  if (unknown) return `copies: ${unknown}`;
  const compared =
    lastComparisonTimeMs === undefined
      ? ''
      : `; all keys were last compared at ${formatTime(lastComparisonTimeMs)}`;
  return `copies: none lacks anything that a node knows of${compared}`;
}
