/**
 * The cluster's identity in ZooKeeper; see `cluster-founding.ts` for the rules that use it.
 *
 * `/founding` holds the ID of a cluster that was founded at this root, and has a child with the data
 * ID of each node's first directory. A running cluster recreates `/cluster` and `/baseline` in an
 * empty ZooKeeper, but never `/founding`. The list of directories is therefore complete whenever
 * `/founding` names the cluster.
 */

import { decodeText, encodeText } from '../../base/bytes.ts';
import type { RingView } from '../../model/ring.ts';
import { clockAtMs } from '../../model/version.ts';
import type { ZnodeOperation } from '../../zookeeper/connection.ts';
import { membersPath } from '../../zookeeper/paths.ts';
import { ZookeeperError } from '../../zookeeper/zookeeper-error.ts';
import type { ZookeeperSession } from '../../zookeeper/zookeeper-session.ts';
import { lineageOf, withLineage } from '../protocol/cluster-lineage.ts';
import { isTooFarAhead } from '../protocol/hybrid-clock.ts';
import type {
  ClusterIdentity,
  ClusterRegister,
  DirectoryClaim,
  ForeignPresence,
  RestoredCluster,
} from '../protocol/ports.ts';
import type { OptionalRow } from '../storage/state/text-row.ts';

/** Dependencies of {@link ZookeeperRegister}. */
export interface ZookeeperRegisterContext {
  readonly node: string;
  readonly ring: RingView;
  readonly session: ZookeeperSession;
  readonly refusedRoot?: OptionalRow;
  readonly isStartupWindowOver: () => boolean;
  readonly foreignPresence: (absent: readonly string[]) => Promise<ForeignPresence>;
}

const clusterPath = '/cluster';
/** The version baseline of the initial ring, in decimal. Missing below the root of an older release. */
const baselinePath = '/baseline';
const foundingPath = '/founding';
/** The IDs of the latest clusters that had this root, separated by spaces. */
const replacedPath = '/replaced';
const replacedMax = 16;

export class ZookeeperRegister implements ClusterRegister {
  readonly #context: ZookeeperRegisterContext;

  constructor(context: ZookeeperRegisterContext) {
    this.#context = context;
  }

  get isStartupWindowOver(): boolean {
    return this.#context.isStartupWindowOver();
  }

  get isRefused(): boolean {
    const { refusedRoot, session } = this.#context;
    const refused = refusedRoot?.read() ?? [];
    return session.addresses.some((address) => refused.includes(encodeURI(address)));
  }

  async recordRefusal(): Promise<void> {
    const { refusedRoot, session } = this.#context;
    await refusedRoot?.write(session.addresses.map(encodeURI));
  }

  foreignPresence(absent: readonly string[]): Promise<ForeignPresence | undefined> {
    return ifReachable(() => this.#context.foreignPresence(absent));
  }

  agree(
    proposed: ClusterIdentity,
    restore?: RestoredCluster,
  ): Promise<ClusterIdentity | undefined> {
    return ifReachable(async () => {
      await this.#context.session.ensure(membersPath);
      if (restore === undefined) {
        const clusterId = (await this.#read(clusterPath)) ?? (await this.#found(proposed));
        return { clusterId, versionBaseline: await this.baseline() };
      }
      const lineage = lineageOf(await this.ensure(proposed));
      if (restore.lineage !== undefined && restore.lineage !== lineage) return undefined;
      // A restored cluster needs a new ID, or it would admit nodes that were not restored.
      return this.overwrite({ ...proposed, clusterId: withLineage(proposed.clusterId, lineage) });
    });
  }

  replace(
    identity: ClusterIdentity,
    dataIds: readonly string[],
  ): Promise<ClusterIdentity | undefined> {
    return ifReachable(async () => {
      const clusterId = await this.ensure(identity);
      if (await this.#isIntact(clusterId, dataIds))
        return { clusterId, versionBaseline: await this.baseline() };
      return this.takeOver(clusterId, identity);
    });
  }

  /** Replaces the stored identity, but lets the former cluster take the root back. */
  async takeOver(formerId: string, identity: ClusterIdentity): Promise<ClusterIdentity> {
    const { session } = this.#context;
    const { text } = await readOrPut(session, replacedPath, formerId);
    const ids = [...new Set([formerId, ...text.split(' ')])].slice(0, replacedMax);
    await session.set(replacedPath, encodeText(ids.join(' ')));
    await this.overwrite(identity);
    // Until now, an interrupted attempt had to be repeatable.
    const others = ids.filter((id) => id !== identity.clusterId);
    await session.set(replacedPath, encodeText(others.join(' ')));
    return identity;
  }

  /** Whether another cluster has taken over the root from this one. */
  async wasReplaced(clusterId: string): Promise<boolean> {
    return (await this.#read(replacedPath))?.split(' ').includes(clusterId) === true;
  }

  claim(clusterId: string, dataId: string): Promise<DirectoryClaim | undefined> {
    const { node, session } = this.#context;
    const path = `${foundingPath}/${node}`;
    return ifReachable(async () => {
      if ((await this.#read(foundingPath)) !== clusterId) return 'unrecorded';
      const first =
        dataId === '' ? await this.#read(path) : (await readOrPut(session, path, dataId)).text;
      return (first ?? dataId) === dataId ? 'granted' : 'denied';
    });
  }

  isLastToClaim(): Promise<boolean | undefined> {
    const { node, ring, session } = this.#context;
    return ifReachable(async () => {
      const claimed = (await session.children(foundingPath)) ?? [];
      return ring.current.nodes.every((each) => claimed.includes(each) === (each !== node));
    });
  }

  /** Stores an identity unless the root has one, and returns the stored ID. */
  async ensure({ clusterId, versionBaseline }: ClusterIdentity): Promise<string> {
    const { session } = this.#context;
    const stored = await this.#read(clusterPath);
    if (stored !== undefined) return stored;
    // The baseline comes first, so that every node that finds the ID finds the baseline too.
    await readOrPut(session, baselinePath, String(versionBaseline));
    return (await readOrPut(session, clusterPath, clusterId)).text;
  }

  /** Replaces the stored identity, and returns the new one. */
  async overwrite(identity: ClusterIdentity): Promise<ClusterIdentity> {
    const { session } = this.#context;
    const recreate = (path: string, text: string): readonly ZnodeOperation[] => [
      { kind: 'delete', path },
      { kind: 'create', path, data: encodeText(text), mode: 'persistent' },
    ];
    await readOrPut(session, baselinePath, '0');
    // One transaction, because a new baseline beside the old ID would hide the restore from a retry.
    // The creation time of its znode limits the baseline.
    await session.multi([
      ...recreate(baselinePath, String(identity.versionBaseline)),
      ...recreate(clusterPath, identity.clusterId),
    ]);
    return identity;
  }

  /**
   * The stored baseline; 0 if it is missing. The first node to start proposes it from its own clock
   * alone, so the server's clock limits it. Every reader derives the same value.
   */
  async baseline(): Promise<bigint> {
    const znode = await this.#context.session.get(baselinePath);
    const [digits] = /^\d+$/.exec((znode && decodeText(znode.data)) ?? '') ?? [];
    if (znode === undefined || digits === undefined) return 0n;
    const { createdMs } = znode.stat;
    return isTooFarAhead(BigInt(digits), createdMs) ? clockAtMs(createdMs) : BigInt(digits);
  }

  /** Whether directories have claimed a place in a cluster, and all of them are still present. */
  async #isIntact(clusterId: string, dataIds: readonly string[]): Promise<boolean> {
    if ((await this.#read(foundingPath)) !== clusterId) return false;
    const nodes = (await this.#context.session.children(foundingPath)) ?? [];
    const claimed = await Promise.all(nodes.map((node) => this.#read(`${foundingPath}/${node}`)));
    return claimed.length > 0 && claimed.every((id) => id !== undefined && dataIds.includes(id));
  }

  async #found(proposed: ClusterIdentity): Promise<string> {
    const { text } = await readOrPut(this.#context.session, foundingPath, proposed.clusterId);
    return this.ensure({ ...proposed, clusterId: text });
  }

  async #read(path: string): Promise<string | undefined> {
    const znode = await this.#context.session.get(path);
    return znode && (decodeText(znode.data) ?? '');
  }
}

/** The text of a znode, which is created with the proposed text if it does not exist. */
export async function readOrPut(
  session: ZookeeperSession,
  path: string,
  proposed: string,
): Promise<{ readonly text: string; readonly czxid: bigint; readonly isNew: boolean }> {
  for (let isNew = false; ; isNew = true) {
    const znode = await session.get(path);
    if (znode !== undefined) {
      return { text: decodeText(znode.data) ?? '', czxid: znode.stat.czxid, isNew };
    }
    try {
      await session.createPersistent(path, encodeText(proposed));
    } catch (error: unknown) {
      if (!(error instanceof ZookeeperError) || error.code !== 'NODE_EXISTS') throw error;
    }
  }
}

/** The result of `work`; `undefined` if a ZooKeeper call fails. */
async function ifReachable<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
  try {
    return await work();
  } catch (error: unknown) {
    if (error instanceof ZookeeperError) return undefined;
    throw error;
  }
}
