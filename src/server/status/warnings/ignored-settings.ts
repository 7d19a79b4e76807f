import type { NodeAddress } from '../../../model/node-address.ts';
import type { Ring } from '../../../model/ring.ts';
import { ringOfOrigin } from '../../../model/ring-origin.ts';

interface Settings {
  readonly node: string;
  readonly zone?: string | undefined;
  readonly replicas: readonly NodeAddress[];
}

/** Warnings about startup settings that have no effect, because only a ring change alters them. */
export function ignoredSettings(ring: Ring, { node, zone, replicas }: Settings): string[] {
  const warnings: string[] = [];
  const actual = ring.targetZones.get(node);
  if (zone !== undefined && zone !== actual) {
    warnings.push(
      `--zone ${zone} is ignored, because ${node} is already in the ring with ${actual === undefined ? 'no zone' : `zone ${actual}`}; to relabel it: quorate ring zone ${node}=${zone}`,
    );
  }
  const founding = ringOfOrigin(ring.origin);
  if (replicas.length > 0 && founding?.replicationFactor !== ring.replicationFactor) {
    warnings.push(
      `the replication factor is ${ring.replicationFactor}, as set by quorate ring replicas; keep --replication-factor at ${founding?.replicationFactor}, the value with which the cluster was created`,
    );
  }
  if (replicas.some((replica) => replica.zone !== founding?.zones.get(replica.name))) {
    warnings.push(
      'the zones in the replicas file changed after the cluster was created and are ignored: use quorate ring zone instead, and undo the edit, or rebuilding a lost disk will need --join',
    );
  }
  return warnings;
}
