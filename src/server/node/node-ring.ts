import type { NodeAddress } from '../../model/node-address.ts';
import { partitionerNamed } from '../../model/partitioner.ts';
import { alternateZones } from '../../model/placement.ts';
import { evenOwners, firstEpoch, Ring } from '../../model/ring.ts';
import { type Zones, zonesOf } from '../../model/zones.ts';
import type { NodeSettings } from './node-settings.ts';

/** The settings that determine replica placement. They must match on all nodes. */
interface NodeRingOptions extends Pick<NodeSettings, 'partitioner' | 'replicationFactor'> {
  /** All nodes, in the order of the replicas file. */
  readonly replicas: readonly NodeAddress[];
}

/** Builds the initial ring of a cluster. */
export function nodeRing(options: NodeRingOptions, zones: Zones = zonesOf(options.replicas)): Ring {
  const names = options.replicas.map(({ name }) => name);
  return new Ring({
    epoch: firstEpoch,
    partitioner: partitionerNamed(options.partitioner ?? 'hash'),
    replicationFactor: options.replicationFactor ?? 3,
    owners: evenOwners(alternateZones(names, zones)),
    zones,
    addresses: options.replicas,
  });
}
