import type { Membership } from '../membership/membership.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { HeartbeatStats } from '../protocol/heartbeat-stats.ts';
import type { FrameDialer } from './codecs/frames.ts';
import type { ClusterJoiningContext } from './identity/cluster-joining.ts';
import type { PeerDataStore } from './identity/data-history.ts';
import type { SeenFrames } from './identity/seen-frames.ts';
import type { HelloContext } from './own-hello.ts';
import type { PeerLinkContext } from './peer-link.ts';

/** Dependencies of LinkSet. */
export interface LinkSetContext
  extends PeerLinkContext,
    Omit<HelloContext, 'ring'>,
    Pick<ClusterJoiningContext, 'hybridClock' | 'register'> {
  readonly membership: Membership;
  readonly clockMonitor: ClockMonitor;
  /** The stats that this node sends in heartbeats. */
  readonly heartbeatStats: () => HeartbeatStats;
  /** Called with each heartbeat of a live peer. */
  readonly onHeartbeatStats?: (heartbeatStats: HeartbeatStats) => void;
  readonly peerData: PeerDataStore;
  readonly seenFrames: SeenFrames;
  readonly dialerOf: (node: string) => FrameDialer;
}
