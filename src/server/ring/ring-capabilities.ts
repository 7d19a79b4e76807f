/**
 * The capabilities that a node needs in order to follow a ring. An older release drops the members
 * that it does not know from every ring that it stores or proposes. A ring may therefore start to use
 * such a feature only if all nodes support it, and the handshake then rejects nodes that do not.
 */
import { QuorateError } from '../../base/quorate-error.ts';
import type { Capability, CapabilityGate } from '../../model/capabilities.ts';
import type { Ring } from '../../model/ring.ts';

interface RingFeature {
  readonly capability: Capability;
  /** The request field that enables the feature. */
  readonly field: string;
  readonly name: string;
  readonly isUsedBy: (ring: Ring) => boolean;
  /** Whether older releases can follow the ring too, so that the handshake accepts them. */
  readonly isReadable?: boolean;
}

const features: readonly RingFeature[] = [
  { capability: 'zones', field: 'zones', name: 'zones', isUsedBy: (ring) => ring.hasZones },
  {
    capability: 'replication-factor',
    field: 'replication_factor',
    name: 'a change of the replication factor',
    isUsedBy: (ring) => ring.change?.replicationFactor !== undefined,
  },
  {
    // The replicas that stay must stream, which older releases skip.
    capability: 'replication-factor',
    field: 'node',
    name: 'reducing the number of replicas',
    isUsedBy: (ring) =>
      ring.change !== undefined &&
      ring.targetLists().some(({ length }, token) => length < ring.preferenceList(token).length),
    isReadable: true,
  },
];

/** Why a node with the announced capabilities cannot follow the ring; `undefined` if it can. */
export function missingRingSupport(
  ring: Ring,
  node: string,
  announced: readonly string[] = [],
): string | undefined {
  const missing = features.find(
    ({ capability, isReadable, isUsedBy }) =>
      !isReadable && isUsedBy(ring) && !announced.includes(capability),
  );
  if (missing === undefined) return undefined;
  return `the ring has ${missing.name}, which the release on ${node} does not support: upgrade ${node}`;
}

/**
 * Checks that the members of `ring` support the features that `next` starts to use. Nodes that the
 * change removes or declares lost are exempt.
 *
 * @throws QuorateError INVALID_ARGUMENT naming the nodes that might not.
 */
export function requireRingSupport(
  ring: Ring,
  next: Ring,
  gate: Pick<CapabilityGate, 'isConfirmed'>,
): void {
  const { leaver, without = [] } = next.change ?? {};
  const nodes = ring.nodes.filter((node) => node !== leaver && !without.includes(node));
  for (const { capability, field, name, isUsedBy } of features) {
    if (isUsedBy(ring) || !isUsedBy(next)) continue;
    const missing = nodes.filter((node) => !gate.isConfirmed(node, capability));
    if (missing.length === 0) continue;
    const message = `every node must run a release that supports ${name}: upgrade or start ${missing.join(', ')} first`;
    throw QuorateError.invalid(field, message);
  }
}
