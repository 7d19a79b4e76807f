/** Plans changes of the replication factor. */
import { QuorateError } from '../../base/quorate-error.ts';
import { tokenCount } from '../../model/partitioner.ts';
import type { Ring } from '../../model/ring.ts';
import { planOf, type RingPlan } from './ring-plan.ts';

/**
 * Plans to give every key `replicationFactor` replicas. No token changes owner.
 *
 * @throws QuorateError INVALID_ARGUMENT if the factor is out of range or already in effect.
 */
export function planReplicationFactor(ring: Ring, replicationFactor: number): RingPlan {
  const refuse = (message: string) => QuorateError.invalid('replication_factor', message);
  if (replicationFactor < 1 || replicationFactor > tokenCount) {
    throw refuse(`the replication factor must be 1 to ${tokenCount}, not ${replicationFactor}`);
  }
  if (replicationFactor === ring.replicationFactor) {
    throw refuse(`the replication factor is already ${replicationFactor}`);
  }
  return planOf(ring, `replicas ${replicationFactor}`, ring.owners, { replicationFactor });
}

/** A warning if a new replication factor tolerates no failure, or exceeds the number of owners. */
export function replicationWarning({ owners, replicationFactor }: RingPlan): string | undefined {
  if (replicationFactor === undefined) return undefined;
  if (replicationFactor === 1) return 'with 1 replica, losing or rebuilding any disk loses keys';
  if (replicationFactor === 2) {
    return 'with 2 replicas, QUORUM requests for a key fail while any of its replicas is down';
  }
  const ownerCount = new Set(owners).size;
  if (replicationFactor <= ownerCount) return undefined;
  return `a key has at most one replica per node that owns tokens, so it has ${ownerCount} until more nodes join`;
}
