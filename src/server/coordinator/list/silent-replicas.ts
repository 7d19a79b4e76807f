import { reached } from '../../../base/rare-paths.ts';
import type { ConsistencyLevel } from '../../../model/consistency-level.ts';
import { TokenSet } from '../../../model/token-set.ts';
import { askReplica } from '../../protocol/ask-replica.ts';
import { isMet } from '../../protocol/quorum-tally.ts';
import type { ReplicaReply } from '../../protocol/replica-messages.ts';
import type { SliceRequest } from '../../protocol/slice-messages.ts';
import type { CoordinatorContext } from '../plan/context.ts';
import { quorumsOf } from '../plan/replica-plan.ts';

/** Long enough for an unresponsive node to be marked down. */
const sliceTimeoutMs = 2_000;

/**
 * Ends a range scan's wait for a replica that has fallen silent, as a machine does when it loses
 * power: its connections stay open, so no request fails.
 *
 * A slice can take much longer than a get, so hedging after a delay would read most pages twice on a
 * busy cluster. The scan instead waits for as long as the replica answers pings (FailureDetector).
 * A brief pause also counts as a failure, so the scan gives up on a replica only if others can take
 * its place, and does not count on that replica again until it would have been marked down.
 */
export class SilentReplicas {
  readonly #context: CoordinatorContext;
  readonly #level: ConsistencyLevel;
  /** When the scan gave up on each replica. */
  readonly #sinceMs = new Map<string, number>();

  constructor(context: CoordinatorContext, level: ConsistencyLevel) {
    this.#context = context;
    this.#level = level;
  }

  get nodes(): readonly string[] {
    return [...this.#sinceMs.keys()];
  }

  /** Call only between pages, so that a page gives up on each replica at most once. */
  forgetOld(): void {
    const nowMs = this.#context.clock.monotonicMs();
    for (const [node, sinceMs] of this.#sinceMs) {
      if (nowMs - sinceMs > sliceTimeoutMs) this.#sinceMs.delete(node);
    }
  }

  clear(): void {
    this.#sinceMs.clear();
  }

  /**
   * Requests a slice.
   *
   * @param mayReplace whether another node may take the replica's place.
   * @returns `undefined` if the scan has given up on the replica.
   */
  ask(
    node: string,
    request: SliceRequest,
    mayReplace: (other: string) => boolean,
  ): Promise<ReplicaReply | undefined> {
    const { clock, failures, node: own } = this.#context;
    const reply = askReplica(this.#context, node, request, 'urgent', sliceTimeoutMs);
    if (node === own) return reply;
    return new Promise((resolve, reject) => {
      const onSilent = () => {
        if (this.#hasQuorums(request, (other) => other !== node && mayReplace(other))) {
          reached('list: silent replica is replaced');
          this.#sinceMs.set(node, clock.monotonicMs());
          resolve(undefined);
        } else unwatch = failures.watch(node, onSilent);
      };
      let unwatch = failures.watch(node, onSilent);
      reply.finally(() => unwatch()).then(resolve, reject);
    });
  }

  /** Whether the responsive candidates satisfy the level for every token of the request. */
  #hasQuorums({ tokens }: SliceRequest, isCandidate: (node: string) => boolean): boolean {
    const { failures, replicas, ring } = this.#context;
    const able = ring.current.nodes
      .filter((node) => isCandidate(node) && !this.#sinceMs.has(node))
      .filter((node) => replicas.servesReads(node) && failures.isResponsive(node));
    return TokenSet.fromBytes(tokens)
      .tokens()
      .every((token) =>
        isMet(quorumsOf(ring.current, token, this.#level), (node) => able.includes(node)),
      );
  }
}
