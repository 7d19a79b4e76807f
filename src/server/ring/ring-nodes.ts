import type { NodeAddress } from '../../model/node-address.ts';
import type { Ring } from '../../model/ring.ts';
import { nextEpoch } from './ring-change.ts';

/**
 * The next epoch, with a node added or its address updated. A new node coordinates requests, but
 * owns no tokens until an operator assigns some.
 *
 * @param known the current addresses of all nodes.
 */
export function withNode(
  ring: Ring,
  address: NodeAddress,
  known: readonly NodeAddress[] = ring.addresses,
): Ring {
  const isSameNode = ({ name }: NodeAddress) => name === address.name;
  const addresses = known.some(isSameNode)
    ? known.map((each) => (isSameNode(each) ? address : each))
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
