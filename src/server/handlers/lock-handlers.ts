import { QuorateError } from '../../base/quorate-error.ts';
import type { LeaseHandle } from '../../model/lock-request.ts';
import type { Handlers } from '../api/request/engine.ts';
import type { Locks } from '../locks/locks.ts';

/**
 * The handlers of LockService.
 *
 * @param clusterId the public cluster ID; empty until the node has one.
 */
export function lockHandlers(locks: Locks, clusterId: () => string): Handlers<'LockService'> {
  const requireOwn = (lease: LeaseHandle): LeaseHandle => {
    const own = clusterId();
    if (lease.clusterId === own || [own, lease.clusterId].includes('')) return lease;
    const message = `the lease was issued by cluster ${lease.clusterId}, but this is cluster ${own}`;
    throw QuorateError.invalid('lease', message);
  };
  return {
    async *acquire(query, { onCancel, onWait, caller }) {
      const { key, ttlMs, label = caller?.().connection.peer } = query;
      const cancellation = new AbortController();
      onCancel?.(() => cancellation.abort(null));
      const { signal } = cancellation;
      const { grant, validForMs } = await locks.acquire({ ...query, label }, signal, onWait);
      // From here on the caller may have the lease, so a cancellation must not release it.
      yield { lease: grant && { clusterId: clusterId(), key, ttlMs, ...grant }, validForMs };
    },
    renew: async (lease, { timeoutMs }) => locks.renew(requireOwn(lease), timeoutMs),
    release: async (lease, { timeoutMs }) => ({
      released: await locks.release(requireOwn(lease), timeoutMs),
    }),
  };
}
