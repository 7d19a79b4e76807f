import type { ConsistencyLevel } from '../../../../../src/model/consistency-level.ts';
import { byteOrderedPartitioner } from '../../../../../src/model/partitioner.ts';
import { evenOwners, Ring } from '../../../../../src/model/ring.ts';
import {
  planReplicas,
  type ReplicaPlan,
} from '../../../../../src/server/coordinator/plan/replica-plan.ts';
import { numberKey } from '../../../model/samples.ts';

/** Plans for key 0, whose replicas are a, b, c and so on, in this order. */

/** A plan for a key whose replicas are a, b and c, and will be c, d and e. */
export function jointPlanOf(
  level: ConsistencyLevel,
  live: readonly string[] = replicaNames,
): ReplicaPlan {
  const ring = new Ring({
    epoch: 7,
    partitioner: byteOrderedPartitioner,
    replicationFactor: 3,
    owners: evenOwners(replicaNames),
  });
  const place = { replicas: ['a', 'b', 'c'], next: ['c', 'd', 'e'], changedAt: 7, enteredAt: {} };
  const places = ring.places.with(0, place);
  return planReplicas(new Ring({ ...ring, places }), livenessOf(live), numberKey(0), level);
}

function livenessOf(live: readonly string[]) {
  return {
    servesReads: (node: string) => live.includes(node),
    takesWrites: (node: string) => live.includes(node),
    distanceMs: (node: string) => live.indexOf(node),
  };
}

const replicaNames = ['a', 'b', 'c', 'd', 'e'] as const;

/** A plan with the given replica count and live nodes, nearest first. */
export function planOf(
  level: ConsistencyLevel,
  replicas = 3,
  live: readonly string[] = replicaNames.slice(0, replicas),
): ReplicaPlan {
  const ring = new Ring({
    epoch: 7,
    partitioner: byteOrderedPartitioner,
    replicationFactor: replicas,
    owners: evenOwners(replicaNames.slice(0, Math.max(4, replicas))),
  });
  return planReplicas(ring, livenessOf(live), numberKey(0), level);
}
