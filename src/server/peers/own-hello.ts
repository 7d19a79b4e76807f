import type { Release } from '../../model/capabilities.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { RestoreMarker } from '../storage/state/restore-marker.ts';
import type { SnapshotTime } from '../storage/state/snapshot-time.ts';
import type { Hello } from './codecs/frames.ts';
import type { OwnData } from './data-history.ts';
import { ownRelease, protocolVersion } from './handshake.ts';
import type { ReplicaService } from './peer-session.ts';

/** The state that a node announces in a handshake. */
export interface HelloContext extends NodeContext {
  readonly clusterName: string;
  /** A random 64-bit ID of this run of the process. */
  readonly incarnation: bigint;
  readonly hasUsers?: boolean | undefined;
  readonly service: ReplicaService;
  readonly ownData: OwnData;
  readonly restoreMarker?: Pick<RestoreMarker, 'isSet' | 'wasSet'>;
  readonly snapshotTime?: Pick<SnapshotTime, 'ms' | 'learn'>;
  /** Overrides the announced release, to simulate a mixed-version cluster. */
  readonly release?: Release | undefined;
}

/** This node's side of a handshake. */
export function ownHello(context: HelloContext): Hello {
  const { ownData, release = ownRelease } = context;
  const { epoch, origin, versionBaseline } = context.ring.current;
  const snapshotTimeMs = context.snapshotTime?.ms;
  return {
    protocolVersion,
    clusterName: context.clusterName,
    clusterId: ownData.clusterId,
    node: context.node,
    incarnation: context.incarnation,
    ringOrigin: origin,
    epoch,
    clockMs: context.clock.realtimeMs(),
    data: ownData.origin,
    status: context.service.status,
    release,
    hasUsers: context.hasUsers ?? false,
    ...(isRestored(context) && { isRestored: true }),
    ...(snapshotTimeMs !== undefined && { snapshotTimeMs }),
    ...(release.capabilities.includes('founding-baseline') && { versionBaseline }),
  };
}

/** Stays true after a restore, because a peer that is still restoring refuses all other nodes. */
function isRestored({ ownData, restoreMarker }: HelloContext): boolean {
  // Snapshots from before version 0.2.0 have no lineage.
  return ownData.lineage !== undefined || !!restoreMarker?.isSet || !!restoreMarker?.wasSet;
}
