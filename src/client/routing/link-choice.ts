import type { NodeLink } from './node-link.ts';

/**
 * Returns the eligible link with the lowest cost. A link that is too busy to respond within
 * `withinMs` is returned only if all eligible links are.
 */
export function cheapestLink(
  links: readonly NodeLink[],
  isEligible: (link: NodeLink) => boolean,
  nowMs: number,
  withinMs: number,
): NodeLink | undefined {
  let best: NodeLink | undefined;
  let leastMs = Number.POSITIVE_INFINITY;
  let busy: NodeLink | undefined;
  for (const link of links) {
    if (!isEligible(link)) continue;
    const costMs = link.costMs(nowMs);
    if (costMs >= leastMs) continue;
    if (link.isTooBusyFor(withinMs)) {
      busy ??= link;
      continue;
    }
    best = link;
    leastMs = costMs;
  }
  return best ?? busy;
}
