import type { Token } from '../../model/partitioner.ts';
import type { Ring } from '../../model/ring.ts';
import { TokenSet } from '../../model/token-set.ts';
import type { ReplicaRequest } from '../protocol/replica-messages.ts';

/**
 * Whether one of a request's tokens has changed its replicas since the request was planned.
 *
 * A majority of the replicas that a token had two stages ago may have nothing in common with one of those
 * that it has now. So whoever was paused for a while must not count on them, neither to read nor to store.
 * A replica decides that by what it knows itself: no clock and no deadline play a part.
 */
export function isFencedOff(ring: Ring, request: ReplicaRequest): boolean {
  const { epoch } = request;
  if (epoch === undefined || epoch >= ring.lastMove) return false;
  const tokens = tokensOf(ring, request);
  // Without any it is about all of them.
  return tokens.length === 0 || tokens.some((token) => ring.placeOf(token).changedAt > epoch);
}

/** The tokens that a request names by themselves or by keys; none if it is about all, or about the node. */
export function tokensOf(ring: Ring, request: ReplicaRequest): readonly Token[] {
  const { partitioner } = ring;
  if ('tokens' in request) return TokenSet.fromBytes(request.tokens).tokens();
  // A place in the list of a round is no key, and a watch is about a range.
  if ('round' in request || 'since' in request) return [];
  if ('key' in request) return [partitioner.tokenOf(request.key)];
  return 'compared' in request ? request.compared.map(({ key }) => partitioner.tokenOf(key)) : [];
}
