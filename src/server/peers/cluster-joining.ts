import type { Timer } from '../../runtime/clock.ts';
import { drawId, shortId } from '../../runtime/random.ts';
import { withLineage } from '../protocol/cluster-lineage.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { type FoundingStep, nextFoundingStep } from './cluster-founding.ts';
import type { OwnData } from './data-history.ts';

/** A write-once register in which a new cluster agrees on its ID without waiting for all nodes. */
export interface ClusterRegister {
  /**
   * Stores `proposed` if the register is empty. Returns the stored ID, or `undefined` if
   * unreachable.
   */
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

const pollEveryMs = 500;
/** Time for connected peers to fetch an ID from a register that this node cannot reach. */
const registerMsMax = 5_000;
/** Delays the "waiting" warning, so that nodes that start together do not log it. */
const warnAfterMs = 2_000;

/** Obtains a node's cluster ID, following the rules in `cluster-founding.ts`. */
export class ClusterJoining {
  readonly #context: ClusterJoiningContext;
  #timer: Timer | undefined;
  #startedAtMs: number | undefined;
  /** The earliest time at which this node may generate an ID; unset while a peer is missing. */
  #generateAtMs: number | undefined;
  #isBusy = false;
  #isStopped = false;
  #lastMissing = '';
  #warnedAtMs = 0;

  constructor(context: ClusterJoiningContext) {
    this.#context = context;
  }

  /** Starts polling. Call it after one connection attempt to every peer. */
  start(): void {
    if (this.#startedAtMs !== undefined) return;
    this.#startedAtMs = this.#context.clock.monotonicMs();
    this.#poll();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Re-evaluates the rules, for example after a handshake. */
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
    // A rebuilding node waits for its peers, which have the ID even if the register has lost it.
    const usesRegister = kind === 'draw' || (kind === 'wait' && !ownData.origin.isRebuilding);
    const agreed = usesRegister ? await this.#agree() : undefined;
    // Decide again: a peer may have supplied an ID during the call to the register.
    const clusterId = agreed ?? this.#idFromStep(next());
    if (clusterId === undefined || this.#isStopped) return;
    await ownData.joinCluster(clusterId);
    if (this.#isStopped) return;
    logger.info('joined the cluster', { cluster: shortId(clusterId) });
    onJoined();
  }

  async #agree(): Promise<string | undefined> {
    const { register } = this.#context;
    // A peer that has not been contacted yet may already have an ID.
    return this.#startedAtMs === undefined ? undefined : register?.agree(this.#newId());
  }

  /** The cluster ID that results from a step; `undefined` if the node must keep waiting. */
  #idFromStep(step: FoundingStep): string | undefined {
    const { clock, register } = this.#context;
    const nowMs = clock.monotonicMs();
    if (step.kind === 'take') return step.clusterId;
    if (step.kind === 'draw') {
      // A peer that just connected may be able to reach the register, so give it time to do so.
      this.#generateAtMs ??= nowMs + (register === undefined ? 0 : registerMsMax);
      return nowMs >= this.#generateAtMs ? this.#newId() : undefined;
    }
    this.#generateAtMs = undefined;
    const waitedMs = this.#startedAtMs === undefined ? 0 : nowMs - this.#startedAtMs;
    if (waitedMs >= warnAfterMs) this.#warnWaiting(step.for.join(', '));
    return undefined;
  }

  #newId(): string {
    return withLineage(drawId(this.#context.random), this.#context.ownData.lineage);
  }

  #warnWaiting(missing: string): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (missing === this.#lastMissing || nowMs - this.#warnedAtMs < warnAfterMs) return;
    this.#lastMissing = missing;
    this.#warnedAtMs = nowMs;
    this.#context.logger.warn(
      `this node has not joined a cluster and serves no requests: waiting for ${missing}; a new cluster starts when all nodes in the replicas file are connected`,
    );
  }

  #poll(): void {
    if (this.#isStopped || this.#context.ownData.clusterId !== '') return;
    this.look();
    this.#timer = this.#context.clock.schedule(pollEveryMs, () => this.#poll());
  }
}
