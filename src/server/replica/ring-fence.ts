import type { Token } from '../../model/partitioner.ts';
import type { Ring } from '../../model/ring.ts';
import { TokenSet } from '../../model/token-set.ts';
import { isBatch, keysOf } from '../protocol/batch-messages.ts';
import type { ReplicaRequest } from '../protocol/replica-messages.ts';

/**
 * Whether one of a request's tokens has changed its replicas since the request was planned.
 *
 * A majority from two ring stages ago need not intersect a current majority, so a coordinator that
 * was paused must not read or write with its old plan. The replica decides from its own ring alone,
 * without clocks or deadlines.
 */
export function isFencedOff(ring: Ring, request: ReplicaRequest): boolean {
  const { epoch } = request;
  if (epoch === undefined || epoch >= ring.lastMove) return false;
  const tokens = tokensOf(ring, request);
  // A request without tokens concerns all of them.
  return tokens.length === 0 || tokens.some((token) => ring.placeOf(token).changedAt > epoch);
}

/** The tokens that a request addresses; empty if it concerns all tokens or the node itself. */
export function tokensOf(ring: Ring, request: ReplicaRequest): readonly Token[] {
  const { partitioner } = ring;
  if ('tokens' in request) return TokenSet.fromBytes(request.tokens).tokens();
  // In a GC request `key` is a cursor, and in a watch poll it is the start of a range.
  if ('round' in request || 'since' in request) return [];
  if ('key' in request) return [partitioner.tokenOf(request.key)];
  if (isBatch(request)) return keysOf(request).map((key) => partitioner.tokenOf(key));
  return 'compared' in request ? request.compared.map(({ key }) => partitioner.tokenOf(key)) : [];
}
