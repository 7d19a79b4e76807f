import { isIP } from 'node:net';
import { parseHost } from '../../../../model/node-address.ts';

/**
 * The names that a node may be reached by. A web page can have its own name point to any address, also
 * to one that only this machine reaches, and then the browser takes the node for a part of that page.
 * What gives it away is the name: it is still in the `Host` of each request.
 */
export class KnownHosts {
  readonly #names: ReadonlySet<string>;

  /** @param names the hosts of the replicas file, and those that the operator allows. */
  constructor(names: readonly string[]) {
    this.#names = new Set(['localhost', ...names.map((name) => name.toLowerCase())]);
  }

  /** @param authority `host` or `host:port`; `undefined` if there was none: browsers always send it. */
  includes(authority: string | undefined): boolean {
    if (authority === undefined) return true;
    const host = parseHost(authority.replace(/\.?(:\d*)?$/, ''));
    return host !== undefined && (isIP(host) !== 0 || this.#names.has(host));
  }
}
