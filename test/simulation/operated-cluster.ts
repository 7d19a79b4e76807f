import { QuorateError } from '../../src/base/quorate-error.ts';
import type { NodeAddress } from '../../src/model/node-address.ts';
import type { Logger } from '../../src/runtime/logger.ts';
import { clusterHandlers } from '../../src/server/handlers/cluster-handlers.ts';
import { ClusterEntry } from '../../src/server/node/cluster-entry.ts';
import { JoinAdmission } from '../../src/server/node/join-admission.ts';
import {
  type JoinedCluster,
  type JoinParams,
  joinedClusterOf,
  joinRequestOf,
} from '../../src/server/node/joining.ts';
import { type NodeResources, openNodeResources } from '../../src/server/node/node-resources.ts';
import { lineageOf } from '../../src/server/protocol/cluster-lineage.ts';
import type { NodeContext } from '../../src/server/protocol/node-context.ts';
import {
  addressOf,
  type OpenedNode,
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../support/simulated-cluster.ts';
import { dataPath, type FolderCopy, simulatedClusterName } from '../support/simulated-disk.ts';

type ClusterHandlers = ReturnType<typeof clusterHandlers>;

/** How long a caller waits for a node that has died or is paused. */
const responseMsMax = 15_000;

/**
 * A simulated cluster whose nodes run the real startup code: they found the cluster, join through a
 * seed, and start with `--rebuild` or `--restore`. The initial nodes are those of the replicas file.
 */
export class OperatedCluster extends SimulatedCluster {
  readonly #options: SimulatedClusterOptions;
  readonly #file: readonly NodeAddress[];
  readonly #resources = new Map<string, NodeResources>();
  /** Founders whose operator was told to pass `--join`. */
  readonly #toldToJoin = new Set<string>();
  readonly #withSnapshot = new Set<string>();

  constructor(options: SimulatedClusterOptions) {
    super({ ...options, isDurable: true, clusterId: '' });
    this.#options = options;
    this.#file = this.names.map(addressOf);
    for (const { name } of this.#file) this.add(name);
  }

  /** The running nodes that have a cluster ID. */
  get joined(): readonly string[] {
    return this.names.filter((node) => this.isUp(node) && this.engine(node).parts.links.isJoined);
  }

  /** The cluster IDs that running nodes have. */
  get clusterIds(): ReadonlySet<string> {
    return new Set(this.joined.map((node) => this.#resourcesOf(node).disk.ownData.clusterId));
  }

  /** The nodes of the replicas file, including those that have left. */
  get founders(): readonly string[] {
    return this.#file.map(({ name }) => name);
  }

  /** Whether a running node asks for `--join` and was started without it. */
  waitsForSeed(node: string): boolean {
    return this.#toldToJoin.has(node) && this.isUp(node) && !this.engine(node).parts.links.isJoined;
  }

  /** Decides whether a founder's next start passes `--join`, regardless of what it asked for. */
  setSeed(node: string, hasSeed: boolean): void {
    if (hasSeed) this.#toldToJoin.add(node);
    else this.#toldToJoin.delete(node);
  }

  /** Makes a node's next start pass `--restore`, on its snapshot or on an empty directory. */
  restore(node: string, snapshot: FolderCopy | undefined): void {
    this.disk(node).restore(snapshot ?? new Map());
    if (snapshot !== undefined) this.#withSnapshot.add(node);
  }

  /** Calls the ClusterService of a node. Fails if the node does not respond in time. */
  ask<Result>(node: string, call: (handlers: ClusterHandlers) => Result | Promise<Result>) {
    return this.#onNode(node, async () => {
      const engine = this.engine(node);
      const { addresses, disk } = this.#resourcesOf(node);
      const clusterId = () => lineageOf(disk.ownData.clusterId);
      const cluster = { clusterName: simulatedClusterName, clusterId, addresses };
      const handlers = clusterHandlers(
        { ...engine.context, ...engine.parts, snapshots: disk.snapshots },
        {
          ...cluster,
          snapshotClusterId: disk.ownData.lineage,
          mode: 'BOTH',
          storageKind: disk.kind,
          status: () => 'ready',
          warnings: () => [],
        },
      );
      return call(handlers);
    });
  }

  protected override async open(
    context: Omit<NodeContext, 'ring'>,
    onDiskFailure: () => void,
  ): Promise<OpenedNode> {
    const { node } = context;
    const { hintLimits = {}, mode = 'BOTH', partitioner, replicationFactor = 3 } = this.#options;
    const isFounder = this.founders.includes(node);
    const disk = this.disk(node);
    const isTold = this.#toldToJoin.delete(node);
    const resources = await disk
      .start(context, ({ files, ...flags }) => {
        const hasCluster = disk.clusterId !== '' && !flags.rebuild;
        if (flags.rebuild) this.#withSnapshot.delete(node);
        const needsSeed = isTold || !(isFounder || hasCluster || this.#withSnapshot.has(node));
        return openNodeResources(
          { ...context, files, onDiskFailure, joinCluster: (params) => this.#join(params) },
          {
            ...{ node, mode, hintLimits, replicationFactor, ...flags },
            clusterName: simulatedClusterName,
            dataDirectory: dataPath,
            partitioner: partitioner?.name,
            replicas: isFounder ? this.#file : [],
            ...(needsSeed && { join: 'seed:1' }),
          },
        );
      })
      .catch((error: unknown) => {
        if (isTold || /add --join/.test(String(error))) this.#toldToJoin.add(node);
        throw error;
      });
    this.#resources.set(node, resources);
    const onRefused = (message: string) => this.onRefused(node, message);
    return {
      disk: resources.disk,
      entryOf: (engine) => new ClusterEntry(engine, resources.restore, onRefused),
    };
  }

  /** Only the operator starts new nodes. */
  override async bootNewcomers(): Promise<void> {}

  protected override loggerOf(node: string): Logger {
    const logger = super.loggerOf(node);
    const warn: Logger['warn'] = (event, data) => {
      if (event.includes('--join')) this.#toldToJoin.add(node);
      logger.warn(event, data);
    };
    return { ...logger, warn };
  }

  /** The seed address resolves to any other running node, like a DNS name of the whole cluster. */
  async #join(params: JoinParams): Promise<JoinedCluster> {
    const others = this.names.filter((node) => node !== params.node && this.isUp(node));
    const named = others.find((node) => params.through === `${node}:1`);
    const members = others.filter((node) => this.#isSeed(node));
    const seed = named ?? (members.length > 0 ? this.random.pick(members) : undefined);
    if (seed === undefined) throw unreachable();
    const response = await this.#onNode(seed, () => {
      const { context, parts } = this.engine(seed);
      const { links, ringChanges } = parts;
      const { addresses, clusterName, disk } = this.#resourcesOf(seed);
      const admission = new JoinAdmission({
        ...{ ...context, addresses, clusterName, links, ringChanges },
        isDurable: true,
        isRestoring: () => disk.restoreMarker.isSet,
        ownData: disk.ownData,
        probeNonce: async () => undefined,
        // Simulated nodes keep their addresses.
        publisher: { publish: () => undefined },
      });
      return admission.admit(joinRequestOf(params, addressOf(params.node), ''), undefined);
    });
    return joinedClusterOf(response);
  }

  #isSeed(node: string): boolean {
    const { ownData } = this.#resourcesOf(node).disk;
    return ownData.clusterId !== '' || !ownData.origin.isRebuilding;
  }

  #onNode<Result>(node: string, work: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (!this.isUp(node)) return reject(unreachable());
      const host = this.host(node);
      const timer = this.time.at(this.time.nowMs + responseMsMax, () => reject(unreachable()));
      const forget = host.onKill(() => reject(unreachable()));
      host.schedule(1, () => {
        void work()
          .then(resolve, reject)
          .finally(() => {
            timer.cancel();
            forget();
          });
      });
    });
  }

  #resourcesOf(node: string): NodeResources {
    const resources = this.#resources.get(node);
    if (resources === undefined) throw new Error(`${node} has not started`);
    return resources;
  }
}

function unreachable(): QuorateError {
  return new QuorateError('CONNECTION_FAILED', { reason: 'no response' });
}
