import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../src/server/protocol/replica-messages.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

type Operation = ReplicaRequest['operation'];

/**
 * Lets a scenario hold the requests that one node sends to another, in order, and delay single
 * replies. Heartbeats pass, so the nodes still consider each other live.
 */
export class ScriptedLinks {
  /** Called before a request is sent to a peer. */
  onRequest: (from: string, operation: Operation) => void = () => {};
  /** Decides when a reply reaches `from`, the node that sent the request. */
  onReply: (from: string, to: string, reply: ReplicaReply, deliver: () => void) => void = (
    _from,
    _to,
    _reply,
    deliver,
  ) => deliver();
  readonly #cluster: SimulatedCluster;
  readonly #held = new Map<string, (() => void)[]>();

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    for (const node of cluster.names) this.intercept(node);
  }

  /** Takes control of a node's requests. Call it again after a restart. */
  intercept(from: string): void {
    const { replicas } = this.#cluster.engine(from).parts;
    const clientOf = replicas.clientOf.bind(replicas);
    replicas.clientOf = (to) => {
      const client = clientOf(to);
      if (to === from) return client;
      return {
        hasCapacity: (...all) => client.hasCapacity(...all),
        send: (request, deadlineMs, done, urgency) => {
          this.onRequest(from, request.operation);
          const onReply = (reply: ReplicaReply) => this.onReply(from, to, reply, () => done(reply));
          const send = () => client.send(request, deadlineMs, onReply, urgency);
          const held = this.#held.get(`${from}>${to}`);
          if (held === undefined) send();
          else held.push(send);
        },
      };
    };
  }

  stall(from: string, to: string): void {
    if (!this.isStalled(from, to)) this.#held.set(`${from}>${to}`, []);
  }

  /** Stalls the links to `peers` whenever `from` sends this operation. Replaces {@link onRequest}. */
  stallAt(from: string, operation: Operation, peers: readonly string[]): void {
    this.onRequest = (sender, sent) => {
      if (sender === from && sent === operation) for (const to of peers) this.stall(from, to);
    };
  }

  isStalled(from: string, to: string): boolean {
    return this.#held.has(`${from}>${to}`);
  }

  /** Sends the oldest held request. The link stays stalled. */
  sendOne(from: string, to: string): void {
    this.#held.get(`${from}>${to}`)?.shift()?.();
  }

  resume(from: string, ...peers: readonly string[]): void {
    for (const to of peers) {
      const held = this.#held.get(`${from}>${to}`) ?? [];
      this.#held.delete(`${from}>${to}`);
      for (const send of held) send();
    }
  }
}
