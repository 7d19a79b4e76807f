/**
 * The states of a PeerLink. Each holds only its own fields, so nothing that belongs to one stream
 * can outlive that stream.
 *
 *     idle → connecting → met → up
 *              ↑   ↓       ↓     ↓
 *             waiting ←────┴─────┘
 *
 * Any state can change to `stopped`.
 */

import type { ClockReading } from '../../model/clock-reading.ts';
import type { KnownRing } from '../../model/ring.ts';
import type { Timer } from '../../runtime/clock.ts';
import type { FrameChannel, Hello, RequestFrame } from './codecs/frames.ts';

export type LinkState = Inactive | Waiting | Connecting | Met | Up;

/** The link has not been started, or has been stopped. */
interface Inactive {
  readonly name: 'idle' | 'stopped';
  readonly problem: string;
}

/** The link has no stream, and reconnects when its backoff ends. */
interface Waiting {
  readonly name: 'waiting';
  /** Why the last stream closed. */
  readonly problem: string;
  readonly backoff: Timer;
}

interface Stream {
  /** The random ID by which the peer confirms that this node opened the stream. */
  readonly stream: bigint;
  readonly channel: FrameChannel<RequestFrame>;
}

/** The link has dialed the peer, and waits for its welcome. */
interface Connecting extends Stream {
  readonly name: 'connecting';
  /** Why the previous stream closed. */
  readonly problem: string;
  timeout: Timer;
}

interface WelcomedStream extends Stream {
  welcome: Hello;
  /** The peer's latest data mark. */
  mark: bigint;
  /** The newest ring that the peer announced or was sent. */
  peerRing: KnownRing;
  /** The ID of the next ping or request. */
  nextId: number;
  lastHeardMs: number;
  heartbeat: Timer;
  /** When each outstanding ping was sent, by ID, oldest first. */
  readonly pings: Map<number, ClockReading>;
}

/** The peer has welcomed this node, but the two do not have the same cluster ID yet. */
interface Met extends WelcomedStream {
  readonly name: 'met';
}

/** The link carries requests. */
export interface Up extends WelcomedStream {
  readonly name: 'up';
  /** Whether the channel must drain before it takes more requests. */
  isBlocked: boolean;
  /** Sends the queued requests, `flushDelayMs` after it was scheduled. */
  flush: Timer | undefined;
  flushDelayMs: number;
}

export function isWelcomed(state: LinkState): state is Met | Up {
  return state.name === 'up' || state.name === 'met';
}

export function hasStream(state: LinkState): state is Connecting | Met | Up {
  return isWelcomed(state) || state.name === 'connecting';
}

/** Cancels the timers of a state that the link is leaving. */
export function cancelTimers(state: LinkState): void {
  if (state.name === 'waiting') state.backoff.cancel();
  if (state.name === 'connecting') state.timeout.cancel();
  if (isWelcomed(state)) state.heartbeat.cancel();
  if (state.name === 'up') state.flush?.cancel();
}
