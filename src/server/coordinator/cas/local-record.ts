/** Reads of the local replica, which alone may be stale. */
import { isPresent } from '../../../model/condition.ts';
import type { ReadResult } from '../../../model/request.ts';
import { compareVersions, type Version } from '../../../model/version.ts';
import type { CoordinatorContext } from '../plan/context.ts';
import { trustedTimeMs } from '../plan/expiry.ts';
import type { Base } from './prepare-core.ts';

/** Returns the local record if this node is an acceptor and holds a newer one than `cached`. */
export function newestLocalBase(
  context: CoordinatorContext,
  acceptors: readonly string[],
  key: Uint8Array,
  cached: Base,
): Base {
  const local = acceptors.includes(context.node) ? readLocally(context, key) : undefined;
  return local && compareVersions(local.version, cached.version) > 0 ? local : cached;
}

/**
 * The result of a get if the local replica is up to date; `undefined` if this node is no replica of
 * the key, or cannot evaluate its expiry.
 */
export function guessLocally(context: CoordinatorContext, key: Uint8Array): ReadResult | undefined {
  const local = readLocally(context, key);
  const isLive = local && isPresent(local.record, trustedTimeMs(context));
  if (local === undefined || isLive === undefined) return undefined;
  const { version } = local;
  const record = isLive ? local.record : version && { version, value: undefined };
  return { record, expireTimeMs: record?.value?.expireTimeMs, explanation: undefined };
}

/**
 * Whether the local replica reports no version above `version`, in a read that may count toward a quorum
 * of the ring in `epoch`. The replica refuses such a read if the key is in doubt or its token has moved.
 */
export function hasNoNewerLocally(
  context: CoordinatorContext,
  key: Uint8Array,
  epoch: number,
  version: Version,
): boolean {
  const local = readLocally(context, key, epoch);
  return local !== undefined && compareVersions(local.version, version) <= 0;
}

function readLocally(
  { node, replicas }: CoordinatorContext,
  key: Uint8Array,
  epoch?: number,
): Base | undefined {
  let local: Base | undefined;
  // The local replica replies synchronously.
  replicas.clientOf(node).send({ operation: 'read-value', epoch, key }, Infinity, (reply) => {
    if (reply.outcome === 'ok') local = { hasFullValue: true, ...reply };
  });
  return local;
}
