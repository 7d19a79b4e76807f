import type { Membership } from '../../membership/membership.ts';
import type { LinkSet } from '../../peers/link-set.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import { LastingConditions } from './lasting-conditions.ts';

interface Components extends Pick<NodeContext, 'clock' | 'ring'> {
  readonly links: Pick<LinkSet, 'isLive'>;
  readonly membership: Pick<Membership, 'view'>;
  /** This node's ZooKeeper, as `host:port[,host:port]/root`. */
  readonly zookeeper: string;
}

/**
 * Detects a half-finished move to another ZooKeeper. Server lists cannot be compared, since one
 * ensemble has many names, so the evidence is a live peer without a registration.
 */
export class UnregisteredPeers {
  readonly #components: Components;
  readonly #unregistered: LastingConditions;

  constructor(components: Components) {
    this.#components = components;
    this.#unregistered = new LastingConditions(components.clock);
  }

  /** Must be called regularly, as heartbeats do. */
  warning(): string | undefined {
    const { links, membership, ring, zookeeper } = this.#components;
    const { state, registered } = membership.view();
    const nodes = state === 'connected' && registered?.size ? ring.current.nodes : [];
    const missing = this.#unregistered.update(
      nodes.filter((node) => links.isLive(node) && !registered?.has(node)),
    );
    if (missing.length === 0) return undefined;
    return `running but not registered in ZooKeeper at ${zookeeper}: ${missing.join(', ')}; give every node the same --zookeeper, and check that each can reach it`;
  }
}
