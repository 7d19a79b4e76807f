/** Tells an operator which address keeps two nodes apart, and what to do about it. */
import { isIP } from 'node:net';
import { formatEndpoint, isLoopback, type ResolvedEndpoint } from '../../../model/node-address.ts';
import type { AddressFault } from '../../peers/codecs/frames.ts';

/** A peer with which the local node has no link. */
export interface UnconnectedPeer {
  readonly name: string;
  /** The peer port that the local node dials. */
  readonly endpoint: ResolvedEndpoint;
  /** Whether the address comes from the replicas file rather than the ring. */
  readonly isInFile: boolean;
  /** Why the last connection attempt failed. */
  readonly problem: string;
  /** The outcome of that attempt, if a node responded. */
  readonly refusal: AddressFault | 'other' | undefined;
  /** Whether the peer calls the local node, which cannot call it back. */
  readonly isCalling: boolean;
}

/** What a node knows about its connections. */
export interface AddressView {
  readonly node: string;
  /** The peer port on which the node listens. */
  readonly listening: ResolvedEndpoint;
  readonly peers: readonly UnconnectedPeer[];
  /** Whether the node waits for its first cluster ID, or has reached no peer since it started. */
  readonly isForming: boolean;
}

/** One message per suspect address. A peer that is merely down in a running cluster has none. */
export function addressAdvice(view: AddressView): readonly string[] {
  const own = loopbackAdvice(view);
  const ofPeers = view.peers.flatMap((peer) => {
    if (peer.refusal === 'no-callback') return own === undefined ? callbackAdvice(view, peer) : [];
    const remedy = remedyFor(view, peer);
    if (remedy === undefined) return [];
    const problem = peer.refusal === 'wrong-node' ? 'another node responds there' : peer.problem;
    return `${view.node} cannot connect to ${peer.name} at ${formatEndpoint(peer.endpoint)}: ${problem}. ${remedy}`;
  });
  return own === undefined ? ofPeers : [own, ...ofPeers];
}

/** The remedy for a host that other machines cannot reach; `undefined` unless it is loopback. */
export function loopbackRemedy({ host, ips }: ResolvedEndpoint): string | undefined {
  if (!isLoopbackOnly(ips)) return undefined;
  if (!isMachineName(host)) return 'use an address that other machines can reach';
  return `remove ${host} from the ${ips.join(' and ')} line${ips.length > 1 ? 's' : ''} of /etc/hosts and map it to the machine's network address`;
}

function loopbackAdvice({ node, listening, peers, isForming }: AddressView): string | undefined {
  const remedy = loopbackRemedy(listening);
  const suspects = peers.filter(({ refusal }) => isForming || refusal === 'no-callback');
  const remote = suspects.find(({ endpoint }) => endpoint.ips.some((ip) => !isLoopback(ip)));
  if (remedy === undefined || remote === undefined) return undefined;
  const wildcard = remote.endpoint.ips.some((ip) => isIP(ip) === 4) ? '0.0.0.0' : '::';
  return `${node} listens only on loopback, at ${formatEndpoint(listening)}, where other machines cannot reach it: ${remedy}, or pass --host ${wildcard}; then restart ${node}`;
}

function callbackAdvice({ node, listening }: AddressView, { problem }: UnconnectedPeer): string {
  return `${node} listens at ${formatEndpoint(listening)}, but ${problem}`;
}

function remedyFor({ node, isForming }: AddressView, peer: UnconnectedPeer): string | undefined {
  const { name, endpoint, refusal } = peer;
  const { host, ips } = endpoint;
  if (refusal === 'other') return undefined;
  const isSuspect = peer.isCalling || isForming || refusal === 'wrong-node';
  if (!isSuspect) return undefined;
  if (ips.length === 0) return `Add ${host} to DNS, or to /etc/hosts on the machine of ${node}.`;
  if (isMachineName(host) && isLoopbackOnly(ips))
    return `Unless both run on one machine, ${host} must not resolve to loopback: correct /etc/hosts on the machine of ${node}.`;
  const moved = peer.isInFile
    ? `update the replicas file of ${node}`
    : `restart one of the two with --join, naming the other`;
  const resolution = isMachineName(host) ? `, that ${host} resolves alike on both machines` : '';
  const check = peer.isCalling
    ? `${name} is running: check that it listens there (its log has the address)`
    : `Check that ${name} runs and listens there`;
  return `${check}${resolution}, and that no firewall blocks the port. If it has moved, ${moved}.`;
}

function isLoopbackOnly(ips: readonly string[]): boolean {
  return ips.length > 0 && ips.every(isLoopback);
}

function isMachineName(host: string): boolean {
  return host !== 'localhost' && isIP(host) === 0;
}
