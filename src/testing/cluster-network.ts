import { assert } from '../base/assert.ts';
import type { NodeAddress } from '../model/node-address.ts';
import type { Clock } from '../runtime/clock.ts';
import type { NodePorts } from '../server/node/quorate-node.ts';
import { loopback, ProxiedLink } from './proxied-link.ts';

/**
 * Injects network faults through TCP proxies. Each node has one proxy for clients, whose address is
 * stable across restarts, and one for each peer. Connections can therefore be reset or stalled per
 * pair of nodes, without the nodes' cooperation.
 *
 * Faults are recorded per node, and the state of each proxy is derived from them.
 */
export class ClusterNetwork {
  readonly #names: readonly string[];
  readonly #links: readonly Route[];
  readonly #down: Set<string>;
  readonly #paused = new Set<string>();
  /** The group of each node; without a partition, all nodes are in the same one. */
  #groupOf: ReadonlyMap<string, number> = new Map();

  /** All nodes are down at first. */
  constructor(clock: Clock, names: readonly string[]) {
    this.#names = names;
    this.#down = new Set(names);
    this.#links = names.flatMap((to) =>
      [undefined, ...names.filter((name) => name !== to)].map((from) => {
        return { from, to, link: new ProxiedLink(clock, 0), port: 0 };
      }),
    );
    this.#apply();
  }

  async listen(): Promise<void> {
    await Promise.all(
      this.#links.map(async (route) => {
        route.port = await route.link.listen();
      }),
    );
  }

  /** The proxy addresses of all nodes, with the peer ports that `from` must dial. */
  addresses(from?: string): readonly NodeAddress[] {
    const portOf = (to: string, by?: string) =>
      this.#links.find((route) => route.to === to && route.from === by)?.port;
    return this.#names.map((name) => {
      const port = portOf(name);
      assert(port !== undefined, 'every node has a client proxy');
      return { name, host: loopback, port, peerPort: portOf(name, from) };
    });
  }

  /** Marks a node as up and points its proxies at the given ports. */
  up(node: string, { port, peerPort }: NodePorts): void {
    for (const { from, to, link } of this.#links) {
      if (to === node) link.targetPort = from === undefined ? port : peerPort;
    }
    this.#down.delete(node);
    this.#apply();
  }

  /** Resets the connections of a node and refuses new ones. */
  down(node: string): void {
    this.#down.add(node);
    this.#paused.delete(node);
    this.#apply();
  }

  /** Buffers all traffic to and from a node while it is paused. */
  setPaused(node: string, isPaused: boolean): void {
    if (isPaused) this.#paused.add(node);
    else this.#paused.delete(node);
    this.#apply();
  }

  isPaused(node: string): boolean {
    return this.#paused.has(node);
  }

  /** Resets the connections between nodes of different groups and refuses new ones. */
  partition(groupOf: ReadonlyMap<string, number>): void {
    this.#groupOf = groupOf;
    this.#apply();
  }

  /** Whether two nodes are on the same side of the partition. */
  areConnected(one: string, other: string): boolean {
    return this.#groupOf.get(one) === this.#groupOf.get(other);
  }

  close(): void {
    for (const { link } of this.#links) link.close();
  }

  #apply(): void {
    for (const { from, to, link } of this.#links) {
      const ends = from === undefined ? [to] : [from, to];
      const isHeld = ends.some((node) => this.#paused.has(node));
      link.forward.isHeld = isHeld;
      link.backward.isHeld = isHeld;
      link.isRefusing =
        ends.some((node) => this.#down.has(node)) ||
        (from !== undefined && !this.areConnected(from, to));
      if (link.isRefusing) link.reset();
      else link.pump();
    }
  }
}

/** The proxy to a node from one peer, or from clients if `from` is `undefined`. */
interface Route {
  readonly from: string | undefined;
  readonly to: string;
  readonly link: ProxiedLink;
  port: number;
}
