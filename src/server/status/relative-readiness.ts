/**
 * The rule behind `/readyz?relative=true`. A load balancer drops every node that fails its probe,
 * so a probe that fails on all nodes turns a partial outage into a total one. Under this rule, a
 * degraded node stays ready unless its clients would be better served elsewhere.
 *
 * Orchestrators also stop the next node once a restarted one is ready, so a node must first be back
 * in the quorums of all its running peers.
 */
import type { QuorateErrorCode } from '../../base/quorate-error.ts';
import type { FailingRequests } from '../../model/node-health.ts';

/** A node's view of itself and its peers. */
export interface ReadinessView {
  /** Why some requests at the probed level fail; `undefined` if none do. */
  readonly cause: QuorateErrorCode | undefined;
  /** Whether some key has enough readable replicas for the probed level. */
  readonly canReadAnyKey: boolean;
  readonly failing: readonly FailingRequests[];
  readonly isRebuilding: boolean;
  readonly uptimeMs: number;
  readonly peers: readonly PeerView[];
}

export interface PeerView {
  readonly node: string;
  /** `unconfirmed`: the peer responded, but could not call this node back, as with stale DNS. */
  readonly link: 'live' | 'unconfirmed' | 'down';
  readonly servesReads: boolean;
  /** From the peer's latest heartbeat; `undefined` if it has reported none. */
  readonly failing: readonly FailingRequests[] | undefined;
}

/** How long after its start a node waits for a peer, by the state of the link. */
const peerWaitMsMax = {
  live: 0,
  // Covers a slow first handshake. The Service stays empty this long if a cold start lacks a node.
  down: 10_000,
  // Outlasts DNS caches. It needs a limit because the peer may have died since it responded.
  unconfirmed: 120_000,
} as const;

/** Causes that can affect all nodes alike. Any other is a fault of this node. */
const sharedCauses: readonly QuorateErrorCode[] = [
  'NOT_ENOUGH_REPLICAS',
  'DISK_FULL',
  'CLOCK_SKEW',
  'WRITE_TIMEOUT',
];

/** Why a node that has just started is not back in the quorum; `undefined` if it is. */
export function startupDelay({ isRebuilding, peers, uptimeMs }: ReadinessView): string | undefined {
  if (isRebuilding) return 'this node is rebuilding';
  const awaited = peers.filter(({ link }) => uptimeMs < peerWaitMsMax[link]);
  if (awaited.length === 0) return undefined;
  return `waiting for a connection with ${awaited.map(({ node }) => node).join(', ')}`;
}

/** Whether a node should receive client traffic. */
export function shouldServe({ canReadAnyKey, cause, failing, peers }: ReadinessView): boolean {
  if (cause === undefined) return true;
  // An isolated node cannot see the peers that serve better.
  if (!canReadAnyKey || !sharedCauses.includes(cause)) return false;
  return !peers.some((peer) => isReady(peer) && peer.failing.length < failing.length);
}

/** Heartbeats do not carry readiness, but they show its obstacles: a rebuild and a skewed clock. */
function isReady(peer: PeerView): peer is PeerView & Pick<ReadinessView, 'failing'> {
  if (peer.link !== 'live' || !peer.servesReads || peer.failing === undefined) return false;
  return !peer.failing.some(({ kind, code }) => kind === 'put' && code === 'CLOCK_SKEW');
}
