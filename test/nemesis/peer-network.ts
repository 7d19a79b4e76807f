import { SystemClock } from '../../src/runtime/system-clock.ts';
import type { LinkConditions } from '../../src/testing/held-pipe.ts';
import { ProxiedLink } from '../../src/testing/proxied-link.ts';

/**
 * Routes peer traffic through proxies in this process. There is one proxy per ordered pair of
 * nodes, so inbound and outbound traffic can fail separately. Client traffic is not proxied.
 */
export type Direction = 'both' | 'out' | 'in';

export class PeerNetwork {
  readonly #clock = new SystemClock();
  readonly #targets: ReadonlyMap<string, number>;
  readonly #links = new Map<string, ReadonlyMap<string, ProxiedLink>>();
  readonly #ports = new Map<ProxiedLink, number>();

  /** @param ports the peer port of each node. */
  constructor(ports: ReadonlyMap<string, number>) {
    this.#targets = ports;
  }

  async listen(): Promise<void> {
    for (const from of this.#targets.keys()) await this.addLinksFrom(from);
  }

  /**
   * Proxies a node's connections to the initial nodes. Connections to a node that joins later
   * cannot be proxied, because that node announces its own address.
   */
  async addLinksFrom(from: string): Promise<void> {
    const links = [...this.#targets]
      .filter(([to]) => to !== from)
      .map(([to, port]) => [to, new ProxiedLink(this.#clock, port)] as const);
    this.#links.set(from, new Map(links));
    for (const [, link] of links) this.#ports.set(link, await link.listen());
  }

  /** The port by which one node reaches another; `undefined` for itself. */
  port(from: string, to: string): number | undefined {
    const link = this.#links.get(from)?.get(to);
    return link && this.#ports.get(link);
  }

  /** Blocks and buffers a node's traffic in the given direction. */
  hold(node: string, direction: Direction): void {
    this.#change(node, direction, (weather) => {
      weather.isHeld = true;
    });
  }

  delay(node: string, delayMs: number): void {
    this.#change(node, 'both', (weather) => {
      weather.delayMs = delayMs;
    });
  }

  /** Closes a node's connections and refuses new ones. */
  refuse(node: string): void {
    for (const { link } of this.#linksOf(node)) {
      link.isRefusing = true;
      link.reset();
    }
  }

  /** Closes a node's connections and drops their buffered data. */
  reset(node: string): void {
    for (const { link } of this.#linksOf(node)) link.reset();
  }

  /** Clears the faults on a node's links and delivers buffered data. */
  heal(node: string): void {
    for (const { link } of this.#linksOf(node)) link.isRefusing = false;
    this.#change(node, 'both', (weather) => {
      weather.isHeld = false;
      weather.delayMs = 0;
    });
  }

  close(): void {
    for (const links of this.#links.values()) for (const link of links.values()) link.close();
  }

  #change(node: string, direction: Direction, change: (weather: LinkConditions) => void): void {
    for (const { link, isOwn } of this.#linksOf(node)) {
      const said = isOwn ? link.forward : link.backward;
      const heard = isOwn ? link.backward : link.forward;
      if (direction !== 'in') change(said);
      if (direction !== 'out') change(heard);
      link.pump();
    }
  }

  /** A node's outgoing and incoming links. */
  #linksOf(node: string): readonly { readonly link: ProxiedLink; readonly isOwn: boolean }[] {
    return [...this.#links].flatMap(([from, links]) =>
      [...links]
        .filter(([to]) => from === node || to === node)
        .map(([, link]) => ({ link, isOwn: from === node })),
    );
  }
}
