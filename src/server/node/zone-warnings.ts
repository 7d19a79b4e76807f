import type { NodeAddress } from '../../model/node-address.ts';
import type { Ring } from '../../model/ring.ts';
import { ringOfOrigin } from '../../model/ring-origin.ts';

interface ZoneSettings {
  readonly node: string;
  readonly zone?: string | undefined;
  readonly replicas: readonly NodeAddress[];
}

/** Warnings about zone settings that have no effect, because only a ring change relabels a member. */
export function zoneWarnings(ring: Ring, { node, zone, replicas }: ZoneSettings): string[] {
  const warnings: string[] = [];
  const actual = ring.targetZones.get(node);
  if (zone !== undefined && zone !== actual) {
    warnings.push(
      `--zone ${zone} is ignored, because ${node} is already in the ring with ${actual === undefined ? 'no zone' : `zone ${actual}`}; to relabel it: quorate ring zone ${node}=${zone}`,
    );
  }
  const founding = ringOfOrigin(ring.origin)?.zones;
  if (replicas.some((replica) => replica.zone !== founding?.get(replica.name))) {
    warnings.push(
      'the zones in the replicas file changed after the cluster was created and are ignored: use quorate ring zone instead, and undo the edit, or rebuilding a lost disk will need --join',
    );
  }
  return warnings;
}
