import { reached } from '../../base/rare-paths.ts';
import { formatHostPort } from '../../model/node-address.ts';
import type { Logger } from '../../runtime/logger.ts';
import { memberPath } from '../../zookeeper/paths.ts';
import { decodeMember, encodeMember, type MemberRecord } from '../../zookeeper/znode-data.ts';
import { ZookeeperError } from '../../zookeeper/zookeeper-error.ts';
import type { ZnodeValue, ZookeeperSession } from '../../zookeeper/zookeeper-session.ts';
import type { NodeContext } from '../protocol/node-context.ts';

/**
 * Maintains a node's registration, an ephemeral znode that is verified on every refresh.
 *
 * A killed process's znode survives until its session expires, so a node that restarts quickly
 * finds its name taken. Reusing that znode would make the node appear dead at the expiry. A
 * previous registration with this node's address is therefore replaced in one transaction. A
 * registration with another address is logged and left in place.
 *
 * Two processes with the same name also register the same address, from the replicas file, so a
 * process replaces another's registration only once a peer has reached it at that address. If the
 * registration is replaced during this node's session, another live process has the name. This node
 * then waits for it to stop, because the two would otherwise replace each other forever.
 */
export class RegistrationKeeper {
  readonly #logger: Logger;
  readonly #session: ZookeeperSession;
  readonly #path: string;
  readonly #own: MemberRecord;
  /** The session in which this process was last registered. */
  #registeredIn: bigint | undefined;
  #isTaken = false;
  #awaitsConfirmation = false;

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

  /** Whether another process holds this node's name. */
  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** Whether this process would replace the registration if a peer confirmed it. */
  get awaitsConfirmation(): boolean {
    return this.#awaitsConfirmation;
  }

  /**
   * Ensures that the node is registered in the current session.
   *
   * @param onChange called when the existing registration changes.
   * @param isConfirmed whether a peer has reached this process at its address.
   * @returns false while another process holds the name.
   * @throws ZookeeperError if ZooKeeper is unavailable.
   */
  async ensure(onChange: () => void, isConfirmed: boolean): Promise<boolean> {
    const current = await this.#session.get(this.#path, onChange);
    if (current === undefined) {
      await this.#create();
      return true;
    }
    if (this.#isCurrent(current)) {
      this.#registeredIn = this.#session.sessionId;
      return true;
    }
    if (this.#isReplaceable(current)) {
      this.#awaitsConfirmation = !isConfirmed && !this.#isOwn(current);
      if (this.#awaitsConfirmation) return false;
      await this.#replace(current);
      return true;
    }
    if (!this.#isTaken) this.#logConflict(decodeMember(current.data));
    this.#isTaken = true;
    return false;
  }

  /** Removes this process's registration, if it has one. */
  async withdraw(): Promise<void> {
    if (this.#registeredIn === undefined) return;
    const current = await this.#session.get(this.#path);
    if (current !== undefined && this.#isOwn(current)) await this.#session.delete(this.#path);
    this.#registeredIn = undefined;
  }

  #isOwn({ data, stat }: ZnodeValue): boolean {
    const isOwnSession = stat.ephemeralOwner === this.#session.sessionId;
    return isOwnSession || decodeMember(data)?.incarnation === this.#own.incarnation;
  }

  #isCurrent({ data, stat }: ZnodeValue): boolean {
    const isOwn = stat.ephemeralOwner === this.#session.sessionId;
    return isOwn && decodeMember(data)?.incarnation === this.#own.incarnation;
  }

  /**
   * Whether the znode is from an earlier run or session of this node, or is its own but modified.
   */
  #isReplaceable({ data, stat }: ZnodeValue): boolean {
    const { sessionId } = this.#session;
    if (stat.ephemeralOwner === sessionId) return true;
    const found = decodeMember(data);
    if (found?.host !== this.#own.host || found.port !== this.#own.port) return false;
    return found.incarnation === this.#own.incarnation || this.#registeredIn !== sessionId;
  }

  #logConflict(found: MemberRecord | undefined): void {
    this.#logger.error('another process is registered under this name', {
      registered: found === undefined ? 'unreadable' : describe(found),
      own: describe(this.#own),
    });
  }

  async #create(): Promise<void> {
    const { czxid } = await this.#session.createEphemeral(this.#path, encodeMember(this.#own));
    this.#onRegistered(czxid);
  }

  async #replace({ stat }: ZnodeValue): Promise<void> {
    reached('zookeeper: stale registration is replaced');
    const path = this.#path;
    try {
      await this.#session.multi([
        { kind: 'delete', path, version: stat.version },
        { kind: 'create', path, data: encodeMember(this.#own), mode: 'ephemeral' },
      ]);
    } catch (error: unknown) {
      // The old registration expired after it was read.
      if (!(error instanceof ZookeeperError) || error.code !== 'NO_NODE') throw error;
      await this.#create();
    }
    this.#onRegistered(undefined);
  }

  #onRegistered(czxid: bigint | undefined): void {
    reached('zookeeper: node registers');
    this.#isTaken = false;
    this.#awaitsConfirmation = false;
    this.#registeredIn = this.#session.sessionId;
    this.#logger.info('registered in ZooKeeper', { czxid: czxid?.toString(16) });
  }
}

function describe({ host, port, incarnation }: MemberRecord): string {
  return `${formatHostPort({ host, port })}, run ${incarnation.toString(16)}`;
}
