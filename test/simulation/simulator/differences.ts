import { formatHex } from '../../../src/base/bytes.ts';
import { compareVersions, formatVersion, thresholdVersion } from '../../../src/model/version.ts';
import { isAbsentBefore } from '../../../src/model/versioned-value.ts';
import { versionUnlessCorrupt } from '../../../src/server/storage/records/visible-version.ts';
import { type SimulatedCluster, textOf } from '../../support/simulated-cluster.ts';
import { realtimeStartMs } from '../../support/simulated-time.ts';

/** One message for each key whose replicas differ. */
export function differences(cluster: SimulatedCluster, keys: readonly Uint8Array[]): string[] {
  return keys.flatMap((key) => {
    const held = cluster.replicasOf(key).map((node) => heldBy(cluster, node, key));
    return new Set(held).size > 1
      ? [`the replicas of ${formatHex(key)} hold ${held.join(', ')}`]
      : [];
  });
}

/** Whether a key's replicas may differ, because of a write that was stored after its coordinator gave it up. */
export function endsWithOrphan(cluster: SimulatedCluster, key: Uint8Array): boolean {
  const held = cluster
    .replicasOf(key)
    .filter((node) => cluster.isUp(node))
    .map((node) => versionUnlessCorrupt(cluster.engine(node).parts.storage, key));
  return cluster.audit.orphans.explains(key, held);
}

function heldBy(cluster: SimulatedCluster, node: string, key: Uint8Array): string {
  if (!cluster.isUp(node)) return `nothing, for ${node} is down`;
  try {
    const record = cluster.engine(node).parts.storage.get(key);
    if (record === undefined) return '';
    // Replicas learn of a threshold, and delete the records below it, at different times.
    const token = cluster.ring.partitioner.tokenOf(key);
    const isCollectedBy = (replica: string) =>
      cluster.isUp(replica) && isAbsentBefore(record, cluster.gcThresholdOf(replica, token));
    if (cluster.replicasOf(key).some(isCollectedBy)) return '';
    const { version, value } = record;
    // A bootstrapping replica stores a threshold as a tombstone, which equals the implicit one.
    const implicit = thresholdVersion(cluster.gcThresholdOf(node, token));
    if (compareVersions(version, implicit) === 0) return '';
    if (value === undefined) return `${formatVersion(version)} deleted`;
    // Each replica drops the bytes of an expired value in its own time.
    const isExpired = (value.expireTimeMs ?? Infinity) < realtimeStartMs + cluster.time.nowMs;
    return `${formatVersion(version)} ${isExpired ? `expired at ${value.expireTimeMs}` : textOf(value)}`;
  } catch {
    return `a corrupt record on ${node}`;
  }
}
