import { decodeText, encodeText } from '../../base/bytes.ts';
import type { Logger } from '../../runtime/logger.ts';
import { decodeStatus, encodeStatus, statusPath } from '../../zookeeper/znode-data.ts';
import type { ZookeeperSession } from '../../zookeeper/zookeeper-session.ts';
import type { NodeContext } from '../protocol/node-context.ts';

/** Who leads, as of the last reading. */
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
 * Elects a leader for the cluster's duties, and its successor. Requests never depend on either.
 *
 * Each node creates a sequential ephemeral znode. The node with the lowest one leads, the next is
 * the standby, and each node watches only the znode before its own (the recipe in ZooKeeper's
 * documentation, which avoids a herd). Two nodes may both think that they lead, since a node that
 * was paused does not know yet that its session has expired. So a new leader raises the term in the
 * status znode by compare-and-set, and an action counts only under the highest term. We number the
 * terms ourselves, because transaction numbers start over when ZooKeeper loses its data.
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
   * Takes part in the election and reads who leads; the leader does its duties.
   *
   * @param isComplete whether the leader may declare the cluster ready.
   * @param onChange called when the candidate before this node is gone.
   * @throws ZookeeperError when ZooKeeper cannot be asked, or another leader was first: read again.
   */
  async refresh(isComplete: boolean, onChange: () => void): Promise<void> {
    await this.#session.ensure(electionPath);
    await this.#ensureCandidate();
    const candidates = await this.#readCandidates();
    const own = candidates.findIndex(({ path }) => path === this.#ownPath);
    const before = candidates[own - 1];
    if (before !== undefined) await this.#session.exists(before.path, onChange);
    const term = own === 0 ? await this.#lead(isComplete) : await this.#follow();
    this.#tell({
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
    // Any other znode has no sequence number.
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

  async #follow(): Promise<number> {
    this.#ownTerm = undefined;
    const stored = await this.#session.get(statusPath);
    const status = stored && decodeStatus(stored.data);
    this.#isReady = status?.state === 'READY';
    return status?.term ?? 0;
  }

  #tell(leadership: Leadership): void {
    const { leader, standby } = this.#leadership;
    if (leadership.leader !== leader || leadership.standby !== standby) {
      this.#logger.info('leader elected', { ...leadership });
    }
    this.#leadership = leadership;
  }
}

function sequenceOf(name: string): number {
  return Number(name.slice(name.lastIndexOf('-') + 1));
}
