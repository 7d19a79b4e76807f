import { QuorateError } from '../../../src/base/quorate-error.ts';
import { formatHostPort } from '../../../src/model/node-address.ts';
import type { Logger } from '../../../src/runtime/logger.ts';
import { clusterHandlers } from '../../../src/server/handlers/cluster-handlers.ts';
import { ZookeeperMembership } from '../../../src/server/membership/zookeeper-membership.ts';
import { ClusterEntry } from '../../../src/server/node/cluster-entry.ts';
import { FollowingDialer } from '../../../src/server/node/following-dialer.ts';
import { AddressPublisher } from '../../../src/server/node/joining/address-publisher.ts';
import { JoinAdmission } from '../../../src/server/node/joining/join-admission.ts';
import {
  type JoinedCluster,
  type JoinParams,
  joinedClusterOf,
  joinRequestOf,
} from '../../../src/server/node/joining/joining.ts';
import { type NodeResources, openNodeResources } from '../../../src/server/node/node-resources.ts';
import type { FrameDialer } from '../../../src/server/peers/codecs/frames.ts';
import { lineageOf } from '../../../src/server/protocol/cluster-lineage.ts';
import type { NodeContext } from '../../../src/server/protocol/node-context.ts';
import { warningsOf } from '../../../src/server/status/warning.ts';
import { engineWarnings } from '../../../src/server/status/warnings/engine-warnings.ts';
import { clusterFromWire, type DescribedCluster } from '../../../src/wire/cluster-proto.ts';
import {
  dataPath,
  type FolderCopy,
  simulatedClusterName,
} from '../../support/disk/simulated-disk.ts';
import {
  type OpenedNode,
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../support/simulated-cluster.ts';
import type { SimulatedHost } from '../../support/simulated-time.ts';
import { MachineAddresses } from './machine-addresses.ts';

type ClusterHandlers = ReturnType<typeof clusterHandlers>;

/** How long a caller waits for a node that has died or is paused. */
const responseMsMax = 15_000;

/**
 * A simulated cluster whose nodes run the real startup code: they found the cluster, join through a
 * seed, and start with `--rebuild` or `--restore`. The initial nodes are those of the replicas file.
 * Nodes dial the addresses in their address books, and reach a peer only at its machine's address.
 */
export class OperatedCluster extends SimulatedCluster {
  readonly machines = new MachineAddresses(this.names);
  /** The nodes that start with `--host` and `--join`, to announce a new address. */
  readonly announcing = new Set<string>();
  /** The nodes whose next start passes `--accept-lost-records`. */
  readonly acceptingLoss = new Set<string>();
  /** The error with which a refused node exits. */
  readonly exitMessages = new Map<string, string>();
  readonly #options: SimulatedClusterOptions;
  readonly #publishers = new Map<string, AddressPublisher>();
  /** The process that admitted each node at its latest start. */
  readonly #seeds = new Map<string, SimulatedHost>();
  readonly #resources = new Map<string, NodeResources>();
  /** Founders whose operator was told to pass `--join`. */
  readonly #toldToJoin = new Set<string>();
  readonly #withSnapshot = new Set<string>();

  constructor(options: SimulatedClusterOptions) {
    super({ ...options, isDurable: true, clusterId: '' });
    this.#options = options;
    for (const node of this.founders) this.add(node);
  }

  /** The running nodes that have a cluster ID. */
  get joined(): readonly string[] {
    return this.names.filter((node) => this.isUp(node) && this.engine(node).parts.links.isJoined);
  }

  /** The cluster IDs that running nodes have. */
  get clusterIds(): ReadonlySet<string> {
    return new Set(this.joined.map((node) => this.#resourcesOf(node).disk.ownData.clusterId));
  }

  /** The running nodes that ZooKeeper lists under this cluster's root. */
  get registered(): readonly string[] {
    return this.names.filter((node) => {
      const own =
        this.isUp(node) && this.engine(node).parts.membership.view().incarnations.get(node);
      return own === this.zookeeper?.incarnationOf(this.zookeeperRoot, node);
    });
  }

  /** The nodes of the replicas file, including those that have left. */
  get founders(): readonly string[] {
    return this.machines.founders;
  }

  /** Whether a running node asks for `--join` and was started without it. */
  waitsForSeed(node: string): boolean {
    return this.#toldToJoin.has(node) && this.isUp(node) && !this.engine(node).parts.links.isJoined;
  }

  /** Whether a seed admitted the node at its latest start, and that process still runs. */
  hasLiveSeed(node: string): boolean {
    return this.#seeds.get(node)?.isDead === false;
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
      const { membership } = engine.parts;
      const zookeeperWarning = membership instanceof ZookeeperMembership && membership.warning;
      const handlers = clusterHandlers(
        { ...engine.context, ...engine.parts, snapshots: disk.snapshots },
        {
          ...cluster,
          snapshotClusterId: disk.ownData.lineage,
          mode: 'BOTH',
          storageKind: disk.kind,
          status: () => (this.isReady(node) ? 'ready' : 'initializing'),
          warnings: () => [
            ...engineWarnings(engine),
            ...warningsOf('zookeeper', [zookeeperWarning]),
          ],
        },
      );
      return call(handlers);
    });
  }

  /** What `quorate status` receives from a node, except for the warnings that its peers report. */
  status(node: string): Promise<DescribedCluster> {
    return this.ask(node, async (handlers) =>
      clusterFromWire(await handlers.describeCluster({}, { timeoutMs: responseMsMax })),
    );
  }

  /** Adds the data mark that a running node adds every hour. */
  markData(node: string): void {
    this.#resourcesOf(node).disk.ownData.mark(this.random.uint64());
  }

  /** Records a refusal in the directory of a node that has not stopped yet. */
  supersede(node: string): void {
    this.#resourcesOf(node).disk.ownData.supersede();
  }

  protected override onRefused(node: string, message: string): void {
    this.exitMessages.set(node, message);
    super.onRefused(node, message);
  }

  protected override async open(
    context: Omit<NodeContext, 'ring'>,
    onDiskFailure: () => void,
    machine: string,
  ): Promise<OpenedNode> {
    const { node } = context;
    const { hintLimits = {}, mode = 'BOTH', partitioner, replicationFactor = 3 } = this.#options;
    const isFounder = this.founders.includes(node);
    const disk = this.disk(machine);
    const isTold = this.#toldToJoin.delete(node);
    const isAnnouncing = this.announcing.has(node);
    const replicasFile = this.machines.fileOf(machine, context.clock);
    const joinCluster = (params: JoinParams) => this.#join(params);
    this.#seeds.delete(node);
    const resources = await disk
      .start(context, ({ files, ...flags }) => {
        const hasCluster = disk.clusterId !== '' && !flags.rebuild;
        if (flags.rebuild) this.#withSnapshot.delete(node);
        const needsSeed = isTold || !(isFounder || hasCluster || this.#withSnapshot.has(node));
        return openNodeResources(
          { ...context, files, onDiskFailure, joinCluster, replicasFile },
          {
            ...{ node, mode, hintLimits, replicationFactor, ...flags },
            acceptsLoss: this.acceptingLoss.delete(node),
            clusterName: simulatedClusterName,
            dataDirectory: dataPath,
            partitioner: partitioner?.name,
            replicas: replicasFile.current,
            ...((needsSeed || isAnnouncing) && { join: 'seed:1' }),
            ...(isAnnouncing && { host: this.machines.of(node).host }),
          },
        );
      })
      .catch((error: unknown) => {
        if (isTold || /add --join/.test(String(error))) this.#toldToJoin.add(node);
        if (/old copy/.test(String(error)))
          this.onRefused(machine, QuorateError.from(error).message);
        throw error;
      });
    this.#resources.set(machine, resources);
    const onRefused = (message: string) => this.onRefused(machine, message);
    const { addresses } = resources;
    return {
      disk: resources.disk,
      address: addresses.of(node),
      entryOf: (engine) => {
        const { ringChanges } = engine.parts;
        this.#publishers.set(
          machine,
          new AddressPublisher({ ...engine.context, addresses, ringChanges }),
        );
        return new ClusterEntry(engine, resources.restore, onRefused);
      },
    };
  }

  protected override dialerOf(node: string, peer: string): FrameDialer {
    const { addresses } = this.#resourcesOf(node);
    return new FollowingDialer(addresses, peer, (address) => ({
      dial: (handlers) =>
        super.dialerOf(node, this.machines.at(address()) ?? 'vacated').dial(handlers),
    }));
  }

  /** Only the operator starts new nodes. */
  override async bootNewcomers(): Promise<void> {}

  protected override loggerOf(node: string): Logger {
    const logger = super.loggerOf(node);
    const warn: Logger['warn'] = (event, data) => {
      if (event.includes('--join HOST:PORT, naming')) this.#toldToJoin.add(node);
      logger.warn(event, data);
    };
    return { ...logger, warn };
  }

  /** The seed address resolves to any other running node, like a DNS name of the whole cluster. */
  async #join(params: JoinParams): Promise<JoinedCluster> {
    const others = this.names.filter((node) => node !== params.node && this.isUp(node));
    const named = others.find((node) => params.through === formatHostPort(this.machines.of(node)));
    const members = others.filter((node) => this.#isSeed(node));
    const seed = named ?? (members.length > 0 ? this.random.pick(members) : undefined);
    if (seed === undefined) throw unreachable();
    const machine = this.machines.of(params.node);
    const address = { ...machine, host: params.host ?? machine.host };
    const seedHost = this.host(seed);
    const response = await this.#onNode(seed, () => {
      const { context, parts } = this.engine(seed);
      const { links, ringChanges } = parts;
      const { addresses, clusterName, disk } = this.#resourcesOf(seed);
      const admission = new JoinAdmission({
        ...{ ...context, addresses, clusterName, links, ringChanges },
        isDurable: true,
        isRestoring: () => disk.restoreMarker.isSet,
        ownData: disk.ownData,
        peerData: disk.peerData,
        seenFrames: disk.seenFrames,
        probeNonce: async (probed) => (this.machines.at(probed) ? undefined : 'connection refused'),
        publisher: { publish: (node) => this.#publishers.get(seed)?.publish(node) },
      });
      return admission.admit(joinRequestOf(params, address, ''), undefined);
    });
    const joined = joinedClusterOf(response);
    this.#seeds.set(params.node, seedHost);
    return { ...joined, address };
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
