import { formatHostPort } from '../../model/node-address.ts';
import type { Logger } from '../../runtime/logger.ts';
import { memberPath } from '../../zookeeper/paths.ts';
import { decodeMember, encodeMember, type MemberRecord } from '../../zookeeper/znode-data.ts';
import { ZookeeperError } from '../../zookeeper/zookeeper-error.ts';
import type { ZnodeValue, ZookeeperSession } from '../../zookeeper/zookeeper-session.ts';
import type { NodeContext } from '../protocol/node-context.ts';

/**
 * Keeps a node registered: an ephemeral znode of its session, checked at each reading.
 *
 * The znode of a killed process lives until its session times out, so a node that restarts sooner
 * finds its name taken. It must not take that znode for its own: when it disappears later, a live
 * node would count as dead. So an earlier registration of this node, recognised by its address, is
 * replaced in one transaction. Another node's registration is left alone, with an alarm, until it
 * is gone.
 *
 * Two processes with the same name also have the same address, that of the replicas file. So if
 * this node's registration is replaced within its session, another live process has the name, and
 * this node waits for it to stop: if each took the name from the other, they would never end.
 */
export class RegistrationKeeper {
  readonly #logger: Logger;
  readonly #session: ZookeeperSession;
  readonly #path: string;
  readonly #own: MemberRecord;
  /** The session in which this process was last registered. */
  #registeredIn: bigint | undefined;
  #isTaken = false;

  constructor(
    { node, logger }: Pick<NodeContext, 'node' | 'logger'>,
    session: ZookeeperSession,
    own: MemberRecord,
  ) {
    this.#logger = logger;
    this.#session = session;
    this.#path = memberPath(node);
    this.#own = own;
  }

  /**
   * Makes sure that the node is registered in this session.
   *
   * @param onChange called when the registration that is in the way has changed.
   * @returns whether it is; not while another process has the name.
   * @throws ZookeeperError when ZooKeeper cannot be asked.
   */
  async ensure(onChange: () => void): Promise<boolean> {
    const current = await this.#session.get(this.#path, onChange);
    if (current === undefined) {
      await this.#create();
      return true;
    }
    if (this.#isCurrent(current)) {
      this.#registeredIn = this.#session.sessionId;
      return true;
    }
    if (this.#isFormer(current)) {
      await this.#replace(current);
      return true;
    }
    if (!this.#isTaken) this.#alarm(decodeMember(current.data));
    this.#isTaken = true;
    return false;
  }

  #isCurrent({ data, stat }: ZnodeValue): boolean {
    const isOwn = stat.ephemeralOwner === this.#session.sessionId;
    return isOwn && decodeMember(data)?.incarnation === this.#own.incarnation;
  }

  /** Whether it is from an earlier run or session of this node, or its own with changed data. */
  #isFormer({ data, stat }: ZnodeValue): boolean {
    const { sessionId } = this.#session;
    if (stat.ephemeralOwner === sessionId) return true;
    const found = decodeMember(data);
    if (found?.host !== this.#own.host || found.port !== this.#own.port) return false;
    return found.incarnation === this.#own.incarnation || this.#registeredIn !== sessionId;
  }

  #alarm(found: MemberRecord | undefined): void {
    this.#logger.error('another process is registered under this name', {
      registered: found === undefined ? 'unreadable' : describe(found),
      own: describe(this.#own),
    });
  }

  async #create(): Promise<void> {
    const { czxid } = await this.#session.createEphemeral(this.#path, encodeMember(this.#own));
    this.#tell(czxid);
  }

  async #replace({ stat }: ZnodeValue): Promise<void> {
    const path = this.#path;
    try {
      await this.#session.multi([
        { kind: 'delete', path, version: stat.version },
        { kind: 'create', path, data: encodeMember(this.#own), mode: 'ephemeral' },
      ]);
    } catch (error: unknown) {
      // The old one has just expired by itself.
      if (!(error instanceof ZookeeperError) || error.code !== 'NO_NODE') throw error;
      await this.#create();
    }
    this.#tell(undefined);
  }

  #tell(czxid: bigint | undefined): void {
    this.#isTaken = false;
    this.#registeredIn = this.#session.sessionId;
    this.#logger.info('registered in ZooKeeper', { czxid: czxid?.toString(16) });
  }
}

function describe({ host, port, incarnation }: MemberRecord): string {
  return `${formatHostPort({ host, port })}, run ${incarnation.toString(16)}`;
}
