/** Reads of the local replica. They may be stale, so they are only guesses that a Paxos round verifies. */
import { isPresent } from '../../../model/condition.ts';
import type { ReadResult } from '../../../model/request.ts';
import { compareVersions } from '../../../model/version.ts';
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

function readLocally({ node, replicas }: CoordinatorContext, key: Uint8Array): Base | undefined {
  let local: Base | undefined;
  // The local replica replies synchronously.
  replicas.clientOf(node).send({ operation: 'read-value', key }, Infinity, (reply) => {
    if (reply.outcome === 'ok') local = { hasFullValue: true, ...reply };
  });
  return local;
}
