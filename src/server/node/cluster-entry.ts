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

  /**
   * Waits until the engine may open, the node is refused, or `isAborted` holds.
   *
   * @param zookeeper its `problem` also ends the wait, but is not returned. The caller must check
   * both that and `isAborted` before it opens the engine.
   * @returns why the engine must not open. In order of precedence: the peers refused the handshake,
   * a peer refused this node's data, or clock skew prevents a rebuild.
   */
  async complete(isAborted: () => boolean, zookeeper?: RootStatus): Promise<string | undefined> {
    const isOver = () =>
      isAborted() || zookeeper?.problem !== undefined || this.#dataRefusal !== undefined;
    const handshakeRefusal = await this.#untilJoined(isOver, zookeeper);
    if (handshakeRefusal === undefined) await this.#restore.commit(this.#engine, isOver);
    const refusal = handshakeRefusal ?? this.#dataRefusal;
    if (refusal !== undefined) return refusal.message;
    return this.#engine.rebuildProblem;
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
