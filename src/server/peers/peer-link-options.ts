import type { ClockReading } from '../../model/clock-reading.ts';
import type { FrameDialer, Hello, Refusal } from './codecs/frames.ts';

/** The settings and callbacks of one PeerLink. */
export interface PeerLinkOptions {
  readonly peer: string;
  readonly dialer: FrameDialer;
  /** When this node pings its peers, as a fraction of the ping interval. */
  readonly pingPhase: number;
  /** This node's current hello. */
  readonly hello: () => Hello;
  readonly maySendRing: () => boolean;
  /** Validates the peer's welcome; `undefined` if it is acceptable. */
  readonly judge: (welcome: Hello, replaced?: readonly string[]) => Refusal | undefined;
  /** Whether both nodes have the same, non-empty cluster ID. */
  readonly isSameCluster: (welcome: Hello) => boolean;
  readonly listener: PeerLinkListener;
}

interface PeerLinkListener {
  /** The peer has welcomed this node; `replaced` are the ids of this node's former data. */
  onWelcome(welcome: Hello, replaced: readonly string[]): void;
  /** The peer's data has a new mark. */
  onMark(peer: string, mark: bigint): void;
  /** The peer is reachable: the link is up, or the peer is back after a silence. */
  onLive(peer: string): void;
  /** The peer is no longer reachable. */
  onNotLive(peer: string): void;
  /** The peer refused this node. */
  onRefused(refusal: Refusal): void;
  /** An attempt to connect has succeeded or failed. */
  onAttempted(peer: string): void;
  onClock(peer: string, clockMs: number, sent: ClockReading, received: ClockReading): void;
}
