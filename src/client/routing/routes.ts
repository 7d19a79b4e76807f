import { partitionerNamed, partitionerNames, tokenCount } from '../../model/partitioner.ts';
import { type HeldRange, Ring } from '../../model/ring.ts';
import type { PlainKey } from '../../wire/key-proto.ts';
import type { DescribedCluster } from '../transport/responses.ts';
import type { NodeLink } from './node-link.ts';

/**
 * Maps keys to the links of their replicas. A replica is the fastest coordinator because it has a
 * local copy. This is only an optimization: if the ring is unknown, any node can coordinate.
 */
export class Routes {
  readonly #ring: Ring | undefined;
  /** The links to the replicas of each token, as far as they are known. */
  readonly #linksOf: readonly (readonly NodeLink[])[];

  constructor(ring: Ring | undefined, links: readonly NodeLink[]) {
    this.#ring = ring;
    const linkOf = new Map(links.map((link) => [link.name, link]));
    const linksOf = ({ first, last, preferenceList }: HeldRange) => {
      const list = preferenceList.map((name) => linkOf.get(name));
      const known = list.filter((link) => link !== undefined);
      return Array.from({ length: last - first + 1 }, () => known);
    };
    this.#linksOf = ring?.heldRanges().flatMap(linksOf) ?? [];
  }

  /** The links to the replicas of a key; none if they are not known. */
  replicasOf(key: PlainKey): readonly NodeLink[] {
    if (this.#ring === undefined) return [];
    const bytes = typeof key === 'string' ? Buffer.from(key) : key;
    return this.#linksOf[this.#ring.partitioner.tokenOf(bytes)] ?? [];
  }
}

/** Builds the ring from a node's description; `undefined` if it is incomplete or unsupported. */
export function knownRingOf(cluster: DescribedCluster): Ring | undefined {
  const { ringEpoch: epoch, replicationFactor, tokenRanges } = cluster;
  const name = partitionerNames.find((known) => known === cluster.partitioner);
  const places = tokenRanges.flatMap(({ first, last, preferenceList: replicas }) => {
    return Array.from({ length: last - first + 1 }, () => {
      return { replicas, changedAt: 0, enteredAt: {} };
    });
  });
  if (name === undefined || places.length !== tokenCount) return undefined;
  const owners = places.map(({ replicas: [owner = ''] }) => owner);
  return new Ring({
    epoch,
    partitioner: partitionerNamed(name),
    replicationFactor,
    owners,
    places,
  });
}
