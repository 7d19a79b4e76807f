import type { CapacityLimits } from '../../base/capacity-limits.ts';
import { viewsCapability } from '../peers/identity/handshake.ts';
import type { LinkSet } from '../peers/link-set.ts';
import type { ReplicaService } from '../peers/peer-session.ts';
import type { ReplicaClient, ReplicaDirectory } from '../protocol/ports.ts';
import { canStore, refused } from '../protocol/replica-messages.ts';
import { OwnReplica } from './own-replica.ts';

/** Gives the coordinator uniform access to the local replica and to remote replicas. */
export class NodeReplicaDirectory implements ReplicaDirectory {
  readonly #node: string;
  readonly #own: ReplicaClient;
  readonly #links: LinkSet;

  constructor(node: string, replica: ReplicaService, links: LinkSet, capacity?: CapacityLimits) {
    this.#node = node;
    this.#links = links;
    this.#own = new OwnReplica(replica, capacity);
  }

  clientOf(node: string): ReplicaClient {
    if (node === this.#node) return this.#own;
    return this.#links.linkTo(node) ?? goneReplica;
  }

  servesReads(node: string): boolean {
    return this.#links.replicaStatusOf(node).servesReads;
  }

  takesWrites(node: string, isDelete = false): boolean {
    return canStore(this.#links.replicaStatusOf(node), isDelete);
  }

  distanceMs(node: string): number {
    if (node === this.#node) return -1;
    return this.#links.linkTo(node)?.roundTripMs ?? Number.POSITIVE_INFINITY;
  }

  opensViews(node: string): boolean {
    const capabilities = this.#links.linkTo(node)?.welcome?.release.capabilities ?? [];
    return node === this.#node || capabilities.includes(viewsCapability);
  }
}

/** Stands in for a node that left the ring after the request was planned. */
const goneReplica: ReplicaClient = {
  send: (_request, _deadlineMs, onReply) => onReply(refused('not-sent')),
  hasCapacity: () => true,
};
