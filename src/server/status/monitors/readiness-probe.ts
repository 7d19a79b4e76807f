import { QuorateError } from '../../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../../model/consistency-level.ts';
import { quorumsOf } from '../../coordinator/plan/replica-plan.ts';
import type { LinkSet } from '../../peers/link-set.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import { isMet } from '../../protocol/quorum-tally.ts';
import type { Rebuild } from '../../repair/rebuild.ts';
import {
  type PeerView,
  type ReadinessView,
  shouldServe,
  startupDelay,
} from '../relative-readiness.ts';
import type { HealthMonitor } from './health-monitor.ts';

interface ReadinessContext extends Pick<NodeContext, 'node' | 'ring'> {
  readonly healthMonitor: Pick<HealthMonitor, 'healthOf' | 'report' | 'unavailability'>;
  readonly links: Pick<LinkSet, 'isLive' | 'linkTo' | 'replicaStatusOf'>;
  readonly rebuild: Pick<Rebuild, 'status'> | undefined;
}

/** Applies the rule in relative-readiness.ts to a running node. */
export class ReadinessProbe {
  readonly #context: ReadinessContext;
  /** After the first success, a peer that restarts no longer makes this node wait. */
  #hasPassed = false;

  constructor(context: ReadinessContext) {
    this.#context = context;
  }

  /** Why a load balancer should not send requests at a level here; `undefined` if it should. */
  check(level: ConsistencyLevel): QuorateError | undefined {
    const { healthMonitor, node, rebuild, ring } = this.#context;
    const error = healthMonitor.unavailability(level);
    const { failing, uptimeMs } = healthMonitor.report();
    const view: ReadinessView = {
      cause: error?.code,
      canReadAnyKey: error === undefined || this.#canReadAnyKey(level),
      failing,
      isRebuilding: rebuild?.status().isOver === false,
      uptimeMs,
      peers: ring.current.nodes.filter((peer) => peer !== node).map((peer) => this.#viewOf(peer)),
    };
    const delay = this.#hasPassed ? undefined : startupDelay(view);
    if (delay !== undefined) return new QuorateError('NODE_NOT_READY', {}, `Not ready: ${delay}`);
    if (!shouldServe(view)) return error;
    this.#hasPassed = true;
    return undefined;
  }

  #canReadAnyKey(level: ConsistencyLevel): boolean {
    const { links } = this.#context;
    const ring = this.#context.ring.current;
    const servesReads = (node: string) => links.replicaStatusOf(node).servesReads;
    return ring.heldRanges().some(({ first }) => isMet(quorumsOf(ring, first, level), servesReads));
  }

  #viewOf(node: string): PeerView {
    const { healthMonitor, links } = this.#context;
    const isUnconfirmed = links.linkTo(node)?.refusal?.reason === 'unconfirmed';
    const brokenLink = isUnconfirmed ? 'unconfirmed' : 'down';
    return {
      node,
      link: links.isLive(node) ? 'live' : brokenLink,
      servesReads: links.replicaStatusOf(node).servesReads,
      failing: healthMonitor.healthOf(node)?.failing,
    };
  }
}
