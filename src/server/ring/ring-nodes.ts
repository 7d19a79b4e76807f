import type { NodeAddress } from '../../model/node-address.ts';
import type { Ring } from '../../model/ring.ts';
import { nextEpoch } from './ring-change.ts';

/**
 * The next epoch, in which a node belongs to the ring, at this address. It owns nothing yet, but coordinates
 * requests, and an operator can give it tokens at any time.
 *
 * @param known where all nodes are now.
 */
export function withNode(
  ring: Ring,
  address: NodeAddress,
  known: readonly NodeAddress[] = ring.addresses,
): Ring {
  const isIt = ({ name }: NodeAddress) => name === address.name;
  const addresses = known.some(isIt)
    ? known.map((each) => (isIt(each) ? address : each))
    : [...known, address];
  const { name, zone } = address;
  // Relabelling a member can move replicas, so it takes a ring change.
  if (zone === undefined || ring.nodes.includes(name)) return nextEpoch(ring, { addresses });
  const { change } = ring;
  return nextEpoch(ring, {
    addresses,
    zones: new Map(ring.zones).set(name, zone),
    change: change?.zones ? { ...change, zones: new Map(change.zones).set(name, zone) } : change,
  });
}
