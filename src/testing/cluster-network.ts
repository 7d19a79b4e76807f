import { assert } from '../base/assert.ts';
import type { NodeAddress } from '../model/node-address.ts';
import type { Clock } from '../runtime/clock.ts';
import type { NodePorts } from '../server/node/quorate-node.ts';
import { loopback, ProxiedLink } from './proxied-link.ts';

/**
 * Everything sent to a node passes through a port of this class. Each node has one port for its
 * clients, which stays its address for the life of the cluster, and one for each other node. So a
 * node can be cut off from some nodes but not from others, and its connections can break or freeze
 * without its doing.
 *
 * The faults are kept as facts about nodes; the state of every link follows from them.
 */
export class ClusterNetwork {
  readonly #names: readonly string[];
  readonly #links: readonly Way[];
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
      this.#links.map(async (way) => {
        way.port = await way.link.listen();
      }),
    );
  }

  /** The addresses of all nodes, with the ports by which one of them reaches the others. */
  addresses(from?: string): readonly NodeAddress[] {
    const portOf = (to: string, by?: string) =>
      this.#links.find((way) => way.to === to && way.from === by)?.port;
    return this.#names.map((name) => {
      const port = portOf(name);
      assert(port !== undefined, 'there is a way to every node');
      return { name, host: loopback, port, peerPort: portOf(name, from) };
    });
  }

  /** From now on a node listens on these ports. */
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

  /** Holds back everything to and from a node; it arrives after the pause. */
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

  /** Whether two running nodes can reach each other. */
  areJoined(one: string, other: string): boolean {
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
        (from !== undefined && !this.areJoined(from, to));
      if (link.isRefusing) link.reset();
      else link.pump();
    }
  }
}

/** The way to a node from another node, or from clients if `from` is `undefined`. */
interface Way {
  readonly from: string | undefined;
  readonly to: string;
  readonly link: ProxiedLink;
  port: number;
}
