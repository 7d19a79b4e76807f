import { decodeText, encodeText } from '../../base/bytes.ts';
import type { Logger } from '../../runtime/logger.ts';
import { decodeStatus, encodeStatus, statusPath } from '../../zookeeper/znode-data.ts';
import type { ZookeeperSession } from '../../zookeeper/zookeeper-session.ts';
import type { NodeContext } from '../protocol/node-context.ts';

/** The election result as of the last read. */
export interface Leadership {
  readonly leader: string | undefined;
  readonly standby: string | undefined;
  /** The highest term seen. */
  readonly term: number;
}

interface Candidate {
  readonly path: string;
  readonly node: string;
}

const electionPath = '/election';

/**
 * Elects a leader, which declares the cluster ready, and a standby. Requests depend on neither.
 *
 * Follows the ZooKeeper recipe: each node creates an ephemeral sequential znode and watches only
 * its predecessor, which avoids the herd effect. The lowest znode is the leader and the next is the
 * standby.
 *
 * A paused leader may not know that its session has expired, so two nodes can both act as leader. A
 * new leader therefore increments the term in the status znode by compare-and-set, and only actions
 * under the highest term count. A zxid cannot serve as the term, because zxids restart when
 * ZooKeeper loses its data.
 */
export class LeaderElection {
  readonly #logger: Logger;
  readonly #session: ZookeeperSession;
  readonly #node: string;
  #ownPath: string | undefined;
  #ownTerm: number | undefined;
  #leadership: Leadership = { leader: undefined, standby: undefined, term: 0 };
  #isReady = false;

  constructor({ node, logger }: Pick<NodeContext, 'node' | 'logger'>, session: ZookeeperSession) {
    this.#logger = logger;
    this.#session = session;
    this.#node = node;
  }

  get leadership(): Leadership {
    return this.#leadership;
  }

  /** Whether a leader has declared the cluster ready. */
  get isClusterReady(): boolean {
    return this.#isReady;
  }

  /**
   * Enters the election and reads the result. The leader also updates the status znode.
   *
   * @param isComplete whether the leader may declare the cluster ready.
   * @param onChange called when the preceding candidate disappears.
   * @throws ZookeeperError if ZooKeeper is unavailable or another leader wrote first; the caller
   * retries.
   */
  async refresh(isComplete: boolean, onChange: () => void): Promise<void> {
    await this.#session.ensure(electionPath);
    await this.#ensureCandidate();
    const candidates = await this.#readCandidates();
    const own = candidates.findIndex(({ path }) => path === this.#ownPath);
    const predecessor = candidates[own - 1];
    if (predecessor !== undefined) await this.#session.exists(predecessor.path, onChange);
    const term = own === 0 ? await this.#lead(isComplete) : await this.follow();
    this.#setLeadership({
      leader: candidates[0]?.node,
      standby: candidates[1]?.node,
      term: Math.max(term, this.#leadership.term),
    });
  }

  async #ensureCandidate(): Promise<void> {
    if (this.#ownPath !== undefined) {
      const stat = await this.#session.exists(this.#ownPath);
      if (stat?.ephemeralOwner === this.#session.sessionId) return;
      this.#ownTerm = undefined;
    }
    const data = encodeText(this.#node);
    this.#ownPath = await this.#session.createSequential(`${electionPath}/`, data);
  }

  /** The candidates in order. Removes those from earlier sessions of this node. */
  async #readCandidates(): Promise<readonly Candidate[]> {
    const names = (await this.#session.children(electionPath)) ?? [];
    // Ignore unrelated znodes, which have no sequence number.
    const numbered = names.filter((name) => /-\d+$/.test(name));
    const ordered = numbered.sort((left, right) => sequenceOf(left) - sequenceOf(right));
    const candidates = await Promise.all(ordered.map((name) => this.#readCandidate(name)));
    return candidates.filter((candidate) => candidate !== undefined);
  }

  async #readCandidate(name: string): Promise<Candidate | undefined> {
    const path = `${electionPath}/${name}`;
    const znode = await this.#session.get(path);
    const node = znode && decodeText(znode.data);
    if (node === undefined) return undefined;
    if (node === this.#node && path !== this.#ownPath) {
      await this.#session.delete(path);
      return undefined;
    }
    return { path, node };
  }

  /** @returns the term under which this node leads. */
  async #lead(isComplete: boolean): Promise<number> {
    const stored = await this.#session.get(statusPath);
    const status = stored && decodeStatus(stored.data);
    const isOwn = status?.leader === this.#node && status.term === this.#ownTerm;
    const term = isOwn ? status.term : Math.max(status?.term ?? 0, this.#leadership.term) + 1;
    // A cluster that was ready once stays ready: replication deals with missing nodes.
    const state = status?.state === 'READY' || isComplete ? 'READY' : 'INITIALIZING';
    this.#isReady = state === 'READY';
    if (isOwn && status.state === state) return term;
    const data = encodeStatus({ state, term, leader: this.#node });
    if (stored === undefined) await this.#session.createPersistent(statusPath, data);
    else await this.#session.set(statusPath, data, stored.stat.version);
    this.#ownTerm = term;
    this.#logger.info('leading the cluster', { term, state });
    return term;
  }

  /** Reads the status znode without entering the election. @returns the leader's term. */
  async follow(): Promise<number> {
    this.#ownTerm = undefined;
    const stored = await this.#session.get(statusPath);
    const status = stored && decodeStatus(stored.data);
    this.#isReady = status?.state === 'READY';
    return status?.term ?? 0;
  }

  #setLeadership(leadership: Leadership): void {
    const { leader, standby } = this.#leadership;
    if (leadership.leader !== leader || leadership.standby !== standby) {
      this.#logger.info('leader elected', { ...leadership, role: 'startup-only' });
    }
    this.#leadership = leadership;
  }
}

function sequenceOf(name: string): number {
  return Number(name.slice(name.lastIndexOf('-') + 1));
}
