/**
 * Adds a network delay to peer traffic without privileges. A node advertises its peer port on
 * 127.0.0.1, where this proxy listens, and binds the same port on 127.0.0.2. Linux routes both
 * addresses to the loopback interface by default.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { sleep } from '../../../src/runtime/clock.ts';
import { ProxiedLink } from '../../../src/testing/proxied-link.ts';
import type { RunScope } from '../run-scope.ts';

const pollMs = 50;

export class PeerProxy {
  /** The address that the nodes must bind. */
  readonly nodeHost: string = '127.0.0.2';
  readonly #links: ProxiedLink[] = [];
  readonly #scope: RunScope;

  constructor(scope: RunScope) {
    this.#scope = scope;
  }

  /** Forwards peer ports until the scope ends. */
  async forward(ports: readonly number[]): Promise<void> {
    for (const port of ports) {
      const link = new ProxiedLink(this.#scope.clock, port);
      link.targetHost = this.nodeHost;
      this.#links.push(link);
      this.#scope.defer(() => link.close());
      await link.listen(port);
    }
  }

  /** Sets the delay in each direction for the ports that are already forwarded. */
  setDelay(delayMs: number): void {
    for (const { forward, backward } of this.#links) {
      forward.delayMs = delayMs;
      backward.delayMs = delayMs;
    }
  }

  /** Waits for the nodes first, because Quorate's peers fall back to gRPC if a proxy disconnects. */
  async forwardWhenListening(ports: readonly number[]): Promise<void> {
    const { clock, signal, defer } = this.#scope;
    let hasScopeEnded = false;
    defer(() => {
      hasScopeEnded = true;
    });
    for (const port of ports) {
      while (!(await this.#isListening(port))) {
        signal.throwIfAborted();
        if (hasScopeEnded) return;
        await sleep(clock, pollMs);
      }
    }
    if (!hasScopeEnded) await this.forward(ports);
  }

  #isListening(port: number): Promise<boolean> {
    const socket = connect(port, this.nodeHost);
    return once(socket, 'connect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy());
  }
}
