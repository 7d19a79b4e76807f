import { type NodeAddress, peerPortOf } from '../../../model/node-address.ts';
import type { Timer } from '../../../runtime/clock.ts';
import { FailureCauses } from '../../../runtime/failure-causes.ts';
import type { HostResolver } from '../../../runtime/host-resolver.ts';
import type { LinkSet } from '../../peers/link-set.ts';
import type { PeerLink } from '../../peers/peer-link.ts';
import type { PeerIdentity } from '../../peers/transport/peer-identity.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import { addressAdvice, type UnconnectedPeer } from './address-advice.ts';
import { LastingConditions } from './lasting-conditions.ts';

interface AddressComponents extends NodeContext {
  readonly addresses: {
    readonly all: readonly NodeAddress[];
    inFile(node: string): NodeAddress | undefined;
  };
  readonly identity?: PeerIdentity | undefined;
  readonly links: LinkSet;
  /** The peer port on which this node listens. */
  readonly listening: Pick<NodeAddress, 'host' | 'port'>;
  readonly resolver: Pick<HostResolver, 'endpointOf'>;
}

/** Shorter than the time for which a caller waits to be called back. */
const checkEveryMs = 1_000;
/** A peer that was refused calls again within this time. */
const recallMsMax = 4_000;

/**
 * Logs the advice of `address-advice.ts` for peers that stay unconnected, and keeps it for status.
 *
 * A handshake needs both directions, because the callee verifies the caller by calling it back. A peer is
 * therefore running, and an address is at fault, if the peer is "calling" (it reaches this node, which
 * cannot call it back) or refuses this node with `no-callback` (the reverse).
 */
export class AddressWarnings {
  readonly #components: AddressComponents;
  readonly #unconnected: LastingConditions;
  /** Timed separately, because a restarted peer calls just before it is called back. */
  readonly #calling: LastingConditions;
  readonly #calledAtMs = new Map<string, number>();
  readonly #causes = new Map<string, FailureCauses>();
  #current: readonly string[] = [];
  /** The peers in the current warnings that are known to run. */
  #running: readonly string[] = [];
  #hasReachedPeer = false;
  #timer: Timer | undefined;

  constructor(components: AddressComponents) {
    this.#components = components;
    this.#unconnected = new LastingConditions(components.clock);
    this.#calling = new LastingConditions(components.clock);
    components.links.onLive(() => {
      this.#hasReachedPeer = true;
      this.#update();
    });
  }

  get current(): readonly string[] {
    return this.#current;
  }

  /** Replaces the advice to start a peer that is already running. */
  remedyFor(peer: string): string | undefined {
    if (!this.#running.includes(peer)) return undefined;
    return `${peer} is running, but an address is wrong or blocked: follow the warnings.`;
  }

  start(): void {
    this.#update();
    this.#timer = this.#components.clock.schedule(checkEveryMs, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The advice for a node that exits because it has reached the wrong nodes. */
  explainRefusal(): readonly string[] {
    return this.#adviceFor(this.#peers().filter(({ refusal }) => refusal === 'wrong-node'));
  }

  #update(): void {
    const peers = this.#peers();
    const lasting = this.#unconnected.update(peers.map(({ name }) => name));
    const calling = this.#calling.update(
      peers.flatMap((peer) => (peer.isCalling ? peer.name : [])),
    );
    const unconnected = peers
      .filter(({ name }) => lasting.includes(name))
      .map((peer) => ({ ...peer, isCalling: calling.includes(peer.name) }));
    const running = unconnected.filter((peer) => peer.isCalling || peer.refusal === 'no-callback');
    this.#running = running.map(({ name }) => name);
    for (const name of this.#causes.keys()) if (!lasting.includes(name)) this.#causes.delete(name);
    for (const reason of this.#adviceFor(unconnected.filter((peer) => this.#addCause(peer)))) {
      if (!this.#current.includes(reason))
        this.#components.logger.warn('an address keeps nodes from connecting', { reason });
    }
    this.#current = this.#adviceFor(unconnected);
  }

  /** @returns whether to log the advice for this peer. */
  #addCause(peer: UnconnectedPeer): boolean {
    const causes = this.#causes.getOrInsertComputed(
      peer.name,
      () => new FailureCauses(this.#components.clock),
    );
    return causes.add(this.#adviceFor([peer]).join());
  }

  #adviceFor(peers: readonly UnconnectedPeer[]): readonly string[] {
    const { links, listening, node, resolver } = this.#components;
    const isForming = !links.isJoined || !this.#hasReachedPeer;
    return addressAdvice({ node, listening: resolver.endpointOf(listening), peers, isForming });
  }

  #isCalling(peer: string, link: PeerLink): boolean {
    const nowMs = this.#components.clock.monotonicMs();
    if (link.isCalled) this.#calledAtMs.set(peer, nowMs);
    return nowMs < (this.#calledAtMs.get(peer) ?? Number.NEGATIVE_INFINITY) + recallMsMax;
  }

  #peers(): readonly UnconnectedPeer[] {
    const { addresses, identity, links, resolver } = this.#components;
    return addresses.all.flatMap((inUse) => {
      const address = addresses.inFile(inUse.name) ?? inUse;
      const { name, host } = address;
      const link = links.linkTo(name);
      if (link === undefined || link.welcome !== undefined) return [];
      if (identity?.defectRemedyFor(name) !== undefined) return [];
      const isCalling = this.#isCalling(name, link);
      // A refused peer has exited, and its address was right.
      if (links.hasRefusedData(name) && !isCalling) return [];
      return {
        name,
        endpoint: resolver.endpointOf({ host, port: peerPortOf(address) }),
        isInFile: addresses.inFile(name) !== undefined,
        problem: link.problem,
        refusal: refusalOf(link),
        isCalling,
      };
    });
  }
}

function refusalOf({ lastRefusal, problem }: PeerLink): UnconnectedPeer['refusal'] {
  if (lastRefusal?.message !== problem) return undefined;
  return lastRefusal.addressFault ?? 'other';
}
