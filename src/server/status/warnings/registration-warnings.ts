/** Warns about ZooKeeper registrations, through which `zookeeper://` clients find the nodes. */
import { everyHost, isLoopback } from '../../../model/node-address.ts';
import type { Membership } from '../../membership/membership.ts';
import type { LinkSet } from '../../peers/link-set.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import { LastingConditions } from './lasting-conditions.ts';

interface Registration {
  readonly node: string;
  readonly host: string;
  readonly memberIps: readonly string[];
  readonly zookeeperHosts: readonly string[];
}

/** Warns about a host that works only locally, unless the deployment is confined to one machine. */
export function registrationWarning(registration: Registration): string | undefined {
  const { node, host, memberIps, zookeeperHosts } = registration;
  // A development cluster on loopback may use a shared ZooKeeper.
  const others = everyHost.includes(host) ? [...memberIps, ...zookeeperHosts] : memberIps;
  if (!isLocal(host) || others.every(isLocal)) return undefined;
  return `${node} registers ${host} in ZooKeeper, which clients on other machines cannot use: list its network address in its replicas file, and restart it. To listen on every interface, pass --host ${host.includes(':') ? '::' : '0.0.0.0'}`;
}

function isLocal(host: string): boolean {
  return host === 'localhost' || isLoopback(host) || everyHost.includes(host);
}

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
