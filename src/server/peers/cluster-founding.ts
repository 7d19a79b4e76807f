/**
 * How a node gets the random id of its cluster, which tells apart two clusters with the same name.
 * The id is on every disk and in every handshake.
 *
 * 1. A node never changes the cluster id that it has.
 * 2. A node without one (new, in memory, rebuilt or restored) serves nobody. It adopts the id of
 *    the first peer that welcomes it, and serves once that is durable. A peer only welcomes nodes
 *    that it reaches at the address in its own replicas file, so a node of another cluster does
 *    not.
 * 3. If no node has an id, the cluster is new. Then the first node in the replicas file makes one,
 *    but only after it has met all others: an existing id is always found first.
 * 4. With ZooKeeper, the nodes agree on the id there, and need not wait for missing nodes. If
 *    ZooKeeper cannot be reached, rule 3 applies once the others have had time to bring an id from
 *    there. A node that rebuilds its data does wait for them.
 *
 * A crash before a new id is durable does no harm, since nobody has been told it. The decisions are
 * made here; `cluster-joining.ts` gathers the facts and carries them out.
 */

/** What a node without a cluster id does next. */
export type FoundingStep =
  | { readonly kind: 'take'; readonly clusterId: string }
  | { readonly kind: 'draw' }
  | { readonly kind: 'wait'; readonly for: readonly string[] };

/**
 * Decides from what the other nodes say.
 *
 * @param nodes all names, in the order of the replicas file.
 * @param heard the cluster id of each node that is reachable now, by name; empty if it has none.
 */
export function nextFoundingStep(
  own: string,
  nodes: readonly string[],
  heard: ReadonlyMap<string, string>,
): FoundingStep {
  const clusterId = [...heard.values()].find((id) => id !== '');
  if (clusterId !== undefined) return { kind: 'take', clusterId };
  const missing = nodes.filter((node) => node !== own && !heard.has(node));
  if (missing.length > 0) return { kind: 'wait', for: missing };
  const [first = own] = nodes;
  return first === own ? { kind: 'draw' } : { kind: 'wait', for: [first] };
}
