/**
 * Rules for assigning the random cluster ID, which distinguishes clusters that share a name. The ID
 * is stored on every disk and sent in every handshake.
 *
 * 1. A node never changes its cluster ID.
 * 2. A node without an ID (new, in-memory, rebuilding or restored) serves no requests. It adopts
 *    the ID of the first peer that welcomes it, and serves once the ID is durable. A peer welcomes
 *    only nodes that it can call back at their configured address, which excludes other clusters.
 * 3. If no node has an ID, the cluster is new. The first node of the ring generates one, but only
 *    after a handshake with every other node, so an existing ID is always found first.
 * 4. With ZooKeeper, nodes agree on the ID there without waiting for missing nodes, except that a
 *    rebuilding node still waits. If ZooKeeper is unreachable, rule 3 applies after a delay that
 *    lets peers fetch an ID from it.
 *
 * A crash before a new ID is durable is harmless, because the ID has not been announced. This
 * module makes the decision; `cluster-joining.ts` collects the inputs and acts on it.
 */

/**
 * The next step of a node without a cluster ID: adopt one (`take`), generate one (`draw`) or wait.
 */
export type FoundingStep =
  | { readonly kind: 'take'; readonly clusterId: string }
  | { readonly kind: 'draw' }
  | { readonly kind: 'wait'; readonly for: readonly string[] };

/**
 * @param nodes all node names, in ring order.
 * @param peerClusterIds the cluster ID of each reachable peer; empty for a peer without one.
 */
export function nextFoundingStep(
  own: string,
  nodes: readonly string[],
  peerClusterIds: ReadonlyMap<string, string>,
): FoundingStep {
  const clusterId = [...peerClusterIds.values()].find((id) => id !== '');
  if (clusterId !== undefined) return { kind: 'take', clusterId };
  const missing = nodes.filter((node) => node !== own && !peerClusterIds.has(node));
  if (missing.length > 0) return { kind: 'wait', for: missing };
  const [first = own] = nodes;
  return first === own ? { kind: 'draw' } : { kind: 'wait', for: [first] };
}
