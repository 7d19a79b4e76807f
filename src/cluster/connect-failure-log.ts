import type { NodeContext } from '../runtime/node-context.ts';

/** Nodes that start together fail to connect for a moment, which deserves no warning. */
const graceMs = 5_000;
const reasonsMax = 8;

/** Logs why connections to a peer keep failing, once per cause and outage. */
export class ConnectFailureLog {
  readonly #context: Pick<NodeContext, 'clock' | 'logger'>;
  readonly #logged = new Set<string>();
  #sinceMs: number | undefined;

  constructor(context: Pick<NodeContext, 'clock' | 'logger'>) {
    this.#context = context;
  }

  failed(peer: string, reason: string): void {
    const nowMs = this.#context.clock.monotonicMs();
    this.#sinceMs ??= nowMs;
    if (nowMs - this.#sinceMs < graceMs) return;
    if (this.#logged.has(reason) || this.#logged.size >= reasonsMax) return;
    this.#logged.add(reason);
    this.#context.logger.warn('cannot connect to peer', { peer, reason });
  }

  connected(): void {
    this.#sinceMs = undefined;
    this.#logged.clear();
  }
}
