/**
 * Feature negotiation for rolling upgrades. Nodes reject peers with another protocol number, so
 * raising it would require stopping the whole cluster. Each node announces its version and
 * capabilities in the handshake instead.
 *
 * Invariant: a sender checks the gate each time it relies on a capability. An older peer fails an
 * unknown operation, ignores an unknown request field and closes the link on an unknown frame. See
 * docs/adr/0021-capability-negotiation.md.
 */

import type { RingView } from './ring.ts';

/** The capabilities of this release. The names are sent to peers: never rename or reuse one. */
export const capabilities = [
  // The handshake carries the node's version and capabilities.
  'release-info',
  // The node accepts the intermediate versions and the attempts of batched increments from clients.
  'increment-batches',
  // Conditional writes honour the ring's version baseline.
  'version-baseline',
  // The replicas decide by Paxos whether a tombstone GC round commits.
  'gc-consensus',
  // The node stores the ring's zone labels and places replicas by them.
  'zones',
  // The node follows a change of the replication factor, and streams when a preference list shrinks.
  'replication-factor',
  // A node without a cluster ID takes the version baseline together with the ID.
  'founding-baseline',
  // A write that skips the version query gets an odd clock.
  'odd-weak-clocks',
  // The replica prepares, accepts and stores the records of an import in batches.
  'import-batches',
  // The change log tells a lagging watch of purged tombstones, so GC need not wait for the watch's node.
  'purge-aware-change-log',
  // The node serves the LockService calls that a peer forwards.
  'lock-forwarding',
  // A ballot passes between coordinators with the advisory lease.
  'ballot-handoff',
  // The node counts its client requests for a traffic sample that a peer gathers.
  'traffic-sampling',
  // Heartbeats list the members that the node cannot reach.
  'down-peers',
  // A cluster that the node founds can prove which directory of each node was the first.
  'founding-record',
] as const;

export type Capability = (typeof capabilities)[number];

/** The software that a node runs. */
export interface Release {
  readonly version: string;
  /** May include names from a later release. */
  readonly capabilities: readonly string[];
}

/** The only release that speaks this peer protocol without announcing itself. */
export const unannouncedRelease: Release = { version: '0.1.0', capabilities: [] };

/** Keeps the capabilities that peers last announced across restarts. */
export interface CapabilityStore {
  capabilitiesOf(node: string): readonly string[];
  rememberCapabilities(node: string, capabilities: readonly string[]): void;
}

/**
 * Tracks the release of each ring member, as of its latest handshake. A rollback
 * withdraws capabilities, so callers check on every use instead of caching the result.
 */
export class CapabilityGate {
  readonly #ring: RingView;
  readonly #releases = new Map<string, Release>();
  /** Announcements from before this process started, so that a dead node switches nothing off. */
  readonly #earlier: Map<string, readonly string[]>;

  constructor(ring: RingView, store?: Pick<CapabilityStore, 'capabilitiesOf'>) {
    this.#ring = ring;
    this.#earlier = new Map(
      ring.current.nodes.map((node) => [node, store?.capabilitiesOf(node) ?? []]),
    );
  }

  /** Whether a node last announced a capability. False for a node that was never seen. */
  supports(node: string, capability: Capability): boolean {
    const announced = this.#releases.get(node)?.capabilities ?? this.#earlier.get(node);
    return announced?.includes(capability) === true;
  }

  /** Whether a node announced a capability to this process. Irreversible changes require that. */
  isConfirmed(node: string, capability: Capability): boolean {
    return this.#releases.has(node) && this.supports(node, capability);
  }

  /** Whether every ring member, including those that are down or own no tokens, announced it. */
  allSupport(capability: Capability): boolean {
    return this.#ring.current.nodes.every((node) => this.supports(node, capability));
  }

  /** Whether a ring member has announced a release without the capability to this process. */
  anyLacks(capability: Capability): boolean {
    const { nodes } = this.#ring.current;
    return nodes.some((node) => this.#releases.has(node) && !this.supports(node, capability));
  }

  /** The last version that a node announced; `undefined` if it has not been seen. */
  versionOf(node: string): string | undefined {
    return this.#releases.get(node)?.version;
  }

  /** Records a verified handshake. */
  record(node: string, release: Release = unannouncedRelease): void {
    this.#releases.set(node, release);
  }

  /** Forgets a node that left the ring: another node may join under its name. */
  forget(node: string): void {
    this.#releases.delete(node);
    this.#earlier.delete(node);
  }
}
