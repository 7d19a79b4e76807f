import { isIP } from 'node:net';
import { parseHost } from '../../../../model/node-address.ts';

/**
 * The allowlist for the `Host` header, which prevents DNS rebinding. A website can point its own
 * name at a node's private address to make the browser treat the node as same-origin, but its
 * requests still carry that name. IP addresses are always allowed.
 */
export class KnownHosts {
  readonly #names: ReadonlySet<string>;

  /** @param names the hosts of the replicas file, and those that the operator allows. */
  constructor(names: readonly string[]) {
    this.#names = new Set(['localhost', ...names.map((name) => name.toLowerCase())]);
  }

  /**
   * @param authority `host` or `host:port`. `undefined` is allowed, as browsers always send one.
   */
  includes(authority: string | undefined): boolean {
    if (authority === undefined) return true;
    const host = parseHost(authority.replace(/\.?(:\d*)?$/, ''));
    return host !== undefined && (isIP(host) !== 0 || this.#names.has(host));
  }
}
