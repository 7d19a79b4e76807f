import { sleep } from '../../runtime/clock.ts';
import type { ZookeeperMembership } from '../membership/zookeeper-membership.ts';
import type { Refusal } from '../peers/codecs/frames.ts';
import { liveSilenceMsMax } from '../peers/peer-link.ts';
import type { ClusterRestore } from './cluster-restore.ts';
import type { Engine } from './engine.ts';

type RootStatus = Pick<ZookeeperMembership, 'delaysStartup' | 'problem'>;

const joinedCheckMs = 20;

/**
 * The part of a node's startup between starting its engine and opening it to clients: obtains a
 * cluster ID and completes any restore, unless the peers reject the node.
 */
export class ClusterEntry {
  readonly #engine: Engine;
  readonly #restore: ClusterRestore;
  #dataRefusal: Refusal | undefined;

  /** @param onDataRefused called once, if a peer rejects this node's data. */
  constructor(engine: Engine, restore: ClusterRestore, onDataRefused: (message: string) => void) {
    this.#engine = engine;
    this.#restore = restore;
    // One peer's refusal is final. Otherwise two nodes that lost their data could form a quorum.
    engine.parts.links.onDataRefused((refusal) => {
      const isKnown = this.#dataRefusal !== undefined;
      this.#dataRefusal = refusal;
      if (!isKnown) onDataRefused(refusal.message);
    });
  }

  /** Resolves when the engine may open or `isAborted` holds. @returns why it must not open, if so. */
  async complete(isAborted: () => boolean, zookeeper?: RootStatus): Promise<string | undefined> {
    const isOver = () => isAborted() || (zookeeper?.problem ?? this.#dataRefusal) !== undefined;
    const rejection = await this.#untilJoined(isOver, zookeeper);
    if (rejection === undefined) await this.#restore.commit(this.#engine, isOver);
    return (rejection ?? this.#dataRefusal)?.message ?? this.#engine.rebuildProblem;
  }

  /**
   * Waits until this node has a cluster ID. A `duplicate-node` refusal is tolerated briefly,
   * because peers with half-open connections consider the previous run live until it times out.
   *
   * @returns the refusal, if no peer accepts this node.
   */
  async #untilJoined(
    isOver: () => boolean,
    zookeeper: RootStatus | undefined,
  ): Promise<Refusal | undefined> {
    const { context } = this.#engine;
    const { links } = this.#engine.parts;
    const untilMs = context.clock.monotonicMs() + 2 * liveSilenceMsMax;
    while (!isOver()) {
      const refusals = links.peerRefusals();
      const isDuplicate = refusals.some(({ reason }) => reason === 'duplicate-node');
      const isTransient = isDuplicate && context.clock.monotonicMs() < untilMs;
      const mayOpen = links.isJoined && !zookeeper?.delaysStartup;
      if (!isTransient && (refusals.length > 0 || mayOpen)) return refusals[0];
      await sleep(context.clock, joinedCheckMs);
    }
    return undefined;
  }
}
