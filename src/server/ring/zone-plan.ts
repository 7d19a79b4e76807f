/** Plans changes of zone labels, and checks any plan against the loss of a zone. */
import { QuorateError } from '../../base/quorate-error.ts';
import { Ring } from '../../model/ring.ts';
import { zoneTolerance } from '../../model/zone-tolerance.ts';
import { formatZones, type Zones } from '../../model/zones.ts';
import { spreadWithinZones } from './even-ring.ts';
import { planOf, type RingPlan, requireNode } from './ring-plan.ts';

/**
 * Plans to label nodes. An empty zone removes a label; nodes that are not named keep theirs.
 *
 * @throws QuorateError INVALID_ARGUMENT if a node is unknown or nothing would change.
 */
export function planZones(ring: Ring, labels: Zones): RingPlan {
  for (const node of labels.keys()) requireNode(ring, node, 'zones');
  const zones = new Map([...new Map([...ring.zones, ...labels])].filter(([, zone]) => zone !== ''));
  if (ring.nodes.every((node) => zones.get(node) === ring.zones.get(node))) {
    throw QuorateError.invalid('zones', 'the nodes already have these zones');
  }
  const command = `zone ${formatZones(labels).replaceAll(',', ' ')}`;
  return planOf(ring, command, spreadWithinZones(ring, ring.owners, zones), { zones });
}

/** A warning if the ring has zones after a plan, but cannot lose every one of them. */
export function zoneWarning(ring: Ring, plan: RingPlan): string | undefined {
  const { epoch, partitioner } = ring;
  const { owners, zones = ring.zones, replicationFactor = ring.replicationFactor } = plan;
  const after = new Ring({ epoch, partitioner, replicationFactor, owners, zones });
  const nodes = after.nodes.map((name) => {
    return { name, zone: zones.get(name), servesReads: true, takesWrites: true };
  });
  const tolerance = zoneTolerance({ nodes, tokenRanges: after.heldRanges() });
  return tolerance?.isTolerant === false ? `after this change, ${tolerance.message}` : undefined;
}
