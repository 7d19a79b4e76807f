/**
 * Adds a network delay to peer traffic without privileges. A node advertises its peer port on
 * 127.0.0.1, where this proxy listens, and binds the same port on 127.0.0.2. Linux routes both
 * addresses to the loopback interface by default.
 */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { sleep } from '../../src/runtime/clock.ts';
import { host } from '../../src/testing/free-ports.ts';
import type { RunScope } from '../framework/run-scope.ts';

const pollMs = 50;

export class PeerProxy {
  /** The address that the nodes must bind. */
  readonly nodeHost: string = '127.0.0.2';
  /** The delay in each direction, in whole milliseconds. Lowering it could reorder data. */
  delayMs = 0;
  readonly #scope: RunScope;

  constructor(scope: RunScope) {
    this.#scope = scope;
  }

  /** Forwards peer ports until the scope ends. */
  async forward(ports: readonly number[]): Promise<void> {
    for (const port of ports) {
      const server = createServer({ noDelay: true }, (incoming) => {
        const outgoing = connect({ host: this.nodeHost, port, noDelay: true });
        this.#relay(incoming, outgoing);
        this.#relay(outgoing, incoming);
      });
      this.#scope.defer(() => server.close());
      await once(server.listen(port, host), 'listening');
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

  #relay(source: Socket, target: Socket): void {
    const delay = (action: () => void) =>
      this.delayMs === 0 ? action() : this.#scope.clock.schedule(this.delayMs, action);
    source.on('data', (data) => delay(() => target.write(data)));
    source.on('close', () => delay(() => target.destroy()));
    // A close event follows every error.
    source.on('error', () => undefined);
  }
}
