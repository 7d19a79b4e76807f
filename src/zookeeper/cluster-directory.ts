import { decodeText } from '../base/bytes.ts';
import type { NodeAddress } from '../model/node-address.ts';
import type { Ring } from '../model/ring.ts';
import { ringOfOrigin } from '../model/ring-origin.ts';
import { silentLogger } from '../runtime/logger.ts';
import { onAbort } from '../runtime/on-abort.ts';
import type { ServerAddress } from './connection.ts';
import { memberPath, membersPath } from './paths.ts';
import type { KeeperComponents } from './session-keeper.ts';
import {
  type ClusterStatus,
  decodeMember,
  decodeStatus,
  ringPath,
  statusPath,
} from './znode-data.ts';
import { ZookeeperError } from './zookeeper-error.ts';
import { ZookeeperSession } from './zookeeper-session.ts';

/** The state of a cluster as recorded in ZooKeeper. */
export interface ClusterListing {
  /** Whether the root exists. */
  readonly hasRoot: boolean;
  /** `undefined` if the status znode is missing or malformed. */
  readonly status: ClusterStatus['state'] | undefined;
  /**
   * The registered nodes, sorted by name. Malformed registrations are skipped. A dead node remains
   * listed until its session expires.
   */
  readonly nodes: readonly NodeAddress[];
}

export interface ClusterDirectoryOptions {
  readonly servers: readonly ServerAddress[];
  readonly root: string;
}

type Query<Result> = (session: ZookeeperSession) => Promise<Result>;

/** Kept short, because trying all servers takes half a session timeout. */
const sessionTimeoutMs = 3_000;

/**
 * Node discovery through ZooKeeper. It is read-only, because a client must not create the root of a
 * nonexistent cluster. Each read uses its own session, so nothing runs between reads.
 */
export class ClusterDirectory {
  readonly #components: Omit<KeeperComponents, 'logger'>;
  readonly #options: ClusterDirectoryOptions;

  constructor(components: Omit<KeeperComponents, 'logger'>, options: ClusterDirectoryOptions) {
    this.#components = components;
    this.#options = options;
  }

  /**
   * Reads the current listing. Closing the session can take up to 1 s beyond the timeout.
   *
   * @returns `undefined` if no server responds before the timeout or the abort.
   * @throws ZookeeperError if the server rejects a read.
   */
  read(timeoutMs: number, signal?: AbortSignal): Promise<ClusterListing | undefined> {
    return this.#query(timeoutMs, list, signal);
  }

  /** The cluster's first ring; `undefined` if the root has none or no server responds in time. */
  readFirstRing(timeoutMs: number): Promise<Ring | undefined> {
    return this.#query(timeoutMs, async (session) => {
      const znode = await session.get(ringPath);
      return znode && ringOfOrigin(decodeText(znode.data) ?? '');
    });
  }

  async #query<Result>(
    timeoutMs: number,
    query: Query<Result>,
    signal?: AbortSignal,
  ): Promise<Result | undefined> {
    if (signal?.aborted) return undefined;
    const session = new ZookeeperSession(
      { ...this.#components, logger: silentLogger },
      { ...this.#options, sessionTimeoutMs },
    );
    const { promise, resolve, reject } = Promise.withResolvers<Result | undefined>();
    const giveUp = (): void => resolve(undefined);
    const timer = this.#components.clock.schedule(timeoutMs, giveUp);
    const stopListening = signal && onAbort(signal, giveUp);
    const onFailure = (error: unknown): void => {
      // After a connection failure, the session reconnects and the query runs again.
      if (!(error instanceof ZookeeperError) || error.isFromServer) reject(error);
    };
    session.onState((state) => {
      if (state === 'connected') query(session).then(resolve, onFailure);
    });
    try {
      session.start();
      return await promise;
    } finally {
      timer.cancel();
      stopListening?.();
      await session.stop();
    }
  }
}

async function list(session: ZookeeperSession): Promise<ClusterListing> {
  const [root, status, names = []] = await Promise.all([
    session.exists('/'),
    session.get(statusPath),
    session.children(membersPath),
  ]);
  const nodes = await Promise.all([...names].sort().map((name) => readNode(session, name)));
  return {
    hasRoot: root !== undefined,
    status: status && decodeStatus(status.data)?.state,
    nodes: nodes.filter((node) => node !== undefined),
  };
}

async function readNode(session: ZookeeperSession, name: string): Promise<NodeAddress | undefined> {
  const znode = await session.get(memberPath(name));
  const record = znode && decodeMember(znode.data);
  return record && { name, host: record.host, port: record.port };
}
