import type { ReplicaService } from '../peers/peer-session.ts';
import type { ReplicaClient } from '../protocol/ports.ts';
import type { ReplicaReply, ReplicaRequest } from '../protocol/replica-messages.ts';

/**
 * A client that calls the local replica directly. Reads run immediately. Writes are batched until
 * the next microtask, because one batch costs far less than many single writes.
 */
export class OwnReplica implements ReplicaClient {
  readonly #service: ReplicaService;
  #stores: ReplicaRequest[] = [];
  #onReplies: ((reply: ReplicaReply) => void)[] = [];
  /** The latest deadline of `#stores`. */
  #deadlineMs = 0;

  constructor(service: ReplicaService) {
    this.#service = service;
  }

  hasCapacity(): boolean {
    return true;
  }

  send(request: ReplicaRequest, deadlineMs: number, onReply: (reply: ReplicaReply) => void): void {
    if (!('record' in request)) {
      this.#service.handle([request], (_index, reply) => onReply(reply), deadlineMs);
      return;
    }
    this.#deadlineMs =
      this.#stores.length === 0 ? deadlineMs : Math.max(this.#deadlineMs, deadlineMs);
    this.#stores.push(request);
    this.#onReplies.push(onReply);
    if (this.#stores.length === 1) void Promise.resolve().then(() => this.#store());
  }

  #store(): void {
    const stores = this.#stores;
    const onReplies = this.#onReplies;
    this.#stores = [];
    this.#onReplies = [];
    this.#service.handle(stores, (index, reply) => onReplies[index]?.(reply), this.#deadlineMs);
  }
}
