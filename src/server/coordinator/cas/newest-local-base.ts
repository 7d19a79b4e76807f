import { compareVersions } from '../../../model/version.ts';
import type { OperationContext } from '../plan/context.ts';
import type { Base } from './prepare-core.ts';

/** Returns the local record if this node is an acceptor and holds a newer one than `cached`. */
export function newestLocalBase(
  { node, replicas }: Pick<OperationContext, 'node' | 'replicas'>,
  acceptors: readonly string[],
  key: Uint8Array,
  cached: Base,
): Base {
  if (!acceptors.includes(node)) return cached;
  let newest = cached;
  // The local replica replies synchronously.
  replicas.clientOf(node).send({ operation: 'read-value', key }, Infinity, (reply) => {
    if (reply.outcome === 'ok' && compareVersions(reply.version, cached.version) > 0)
      newest = { hasFullValue: true, ...reply };
  });
  return newest;
}
