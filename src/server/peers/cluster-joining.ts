import type { Timer } from '../../runtime/clock.ts';
import { drawId, shortId } from '../../runtime/random.ts';
import { withLineage } from '../protocol/cluster-lineage.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { type FoundingStep, nextFoundingStep } from './cluster-founding.ts';
import type { OwnData } from './data-history.ts';

/** Where the nodes of a new cluster agree on its id without waiting for each other. */
export interface ClusterRegister {
  /** Returns the id that is there, or stores the proposed one; `undefined` if unreachable. */
  agree(proposed: string): Promise<string | undefined>;
}

export interface ClusterJoiningContext extends NodeContext {
  readonly ownData: OwnData;
  readonly register?: ClusterRegister | undefined;
  /** The cluster ids of the reachable peers; see {@link nextFoundingStep}. */
  readonly heard: () => ReadonlyMap<string, string>;
  /** Called once the node's cluster id is durable. */
  readonly onJoined: () => void;
}

const lookEveryMs = 500;
/** How long the peers have, once all are there, to bring an id from a register out of reach. */
const registerMsMax = 5_000;
/** Nodes that start together have met by then, so that there is no need to log that they wait. */
const tellAfterMs = 2_000;

/** Gets a node the id of its cluster, by the rules in `cluster-founding.ts`. */
export class ClusterJoining {
  readonly #context: ClusterJoiningContext;
  #timer: Timer | undefined;
  #startedAtMs: number | undefined;
  /** When this node may draw an id, if no peer is missing. */
  #drawAtMs: number | undefined;
  #isBusy = false;
  #isStopped = false;
  #told = '';
  #toldAtMs = 0;

  constructor(context: ClusterJoiningContext) {
    this.#context = context;
  }

  /** Every peer has been tried once: if none has a cluster id, the cluster may be new. */
  start(): void {
    if (this.#startedAtMs !== undefined) return;
    this.#startedAtMs = this.#context.clock.monotonicMs();
    this.#lookAgain();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Looks again, because there is news of a peer. */
  look(): void {
    if (this.#isBusy || this.#isStopped || this.#context.ownData.clusterId !== '') return;
    this.#isBusy = true;
    this.#step()
      .catch((error: unknown) => {
        this.#context.logger.error('joining the cluster failed', { reason: String(error) });
      })
      .finally(() => {
        this.#isBusy = false;
      });
  }

  async #step(): Promise<void> {
    const { node, logger, ownData, ring, heard, onJoined } = this.#context;
    const next = () => nextFoundingStep(node, ring.current.nodes, heard());
    const { kind } = next();
    // Whoever rebuilds its data waits for the others: they have an id, also if the register has lost it.
    const isToAgree = kind === 'draw' || (kind === 'wait' && !ownData.origin.isRebuilding);
    const agreed = isToAgree ? await this.#agree() : undefined;
    // While the register was asked, a peer may have brought an id.
    const clusterId = agreed ?? this.#follow(next());
    if (clusterId === undefined || this.#isStopped) return;
    await ownData.joinCluster(clusterId);
    if (this.#isStopped) return;
    logger.info('joined the cluster', { cluster: shortId(clusterId) });
    onJoined();
  }

  async #agree(): Promise<string | undefined> {
    const { register } = this.#context;
    // Until every peer has been tried, one of them may have an id.
    return this.#startedAtMs === undefined ? undefined : register?.agree(this.#newId());
  }

  /** The id that a step leads to; `undefined` if it is too early to know. */
  #follow(step: FoundingStep): string | undefined {
    const { clock, register } = this.#context;
    const nowMs = clock.monotonicMs();
    if (step.kind === 'take') return step.clusterId;
    if (step.kind === 'draw') {
      // A peer that has just come may reach the register, and needs time to agree on an id there.
      this.#drawAtMs ??= nowMs + (register === undefined ? 0 : registerMsMax);
      return nowMs >= this.#drawAtMs ? this.#newId() : undefined;
    }
    this.#drawAtMs = undefined;
    const waitedMs = this.#startedAtMs === undefined ? 0 : nowMs - this.#startedAtMs;
    if (waitedMs >= tellAfterMs) this.#tell(step.for.join(', '));
    return undefined;
  }

  #newId(): string {
    return withLineage(drawId(this.#context.random), this.#context.ownData.lineage);
  }

  #tell(missing: string): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (missing === this.#told || nowMs - this.#toldAtMs < tellAfterMs) return;
    this.#told = missing;
    this.#toldAtMs = nowMs;
    this.#context.logger.warn(
      `this node is in no cluster yet and serves nobody: it waits for ${missing}; a new cluster starts when all nodes in the replicas file have met`,
    );
  }

  #lookAgain(): void {
    if (this.#isStopped || this.#context.ownData.clusterId !== '') return;
    this.look();
    this.#timer = this.#context.clock.schedule(lookEveryMs, () => this.#lookAgain());
  }
}
