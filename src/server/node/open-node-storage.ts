import { existsSync } from 'node:fs';
import { QuorateError } from '../../base/quorate-error.ts';
import type { NodeAddress } from '../../model/node-address.ts';
import type { Ring } from '../../model/ring.ts';
import { ringOfOrigin } from '../../model/ring-origin.ts';
import { defaultHintLimits, type HintLimits } from '../hinted-handoff/hint-store.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { DataDirectory } from '../storage/directory/data-directory.ts';
import { RestoreMarker } from '../storage/state/restore-marker.ts';
import { type Disk, type OpenDirectory, openDisk } from './disk.ts';
import { retryJoin } from './join-retry.ts';
import { type JoinedCluster, joinCluster } from './joining.ts';
import { MemoryDirectory } from './memory-directory.ts';
import { type NodeRingOptions, nodeRing } from './node-ring.ts';
import type { PeerIdentity } from './peer-identity.ts';
import { type ZookeeperRoot, zookeeperPartitioner } from './zookeeper-partitioner.ts';

/**
 * What a node begins with: its disk, and the ring that it belongs to. The first ring of the cluster comes from
 * the replicas file, from the node's own data, or from the cluster that it joins. It tells how that cluster
 * began; what has changed since is on the disk.
 */
export interface HomeOptions extends NodeRingOptions {
  readonly node: string;
  /** Where to listen to clients; the port of the node's own line by default, a free one if 0. */
  readonly port?: number;
  /** Where to listen; the host of the node's own line by default. */
  readonly host?: string;
  /**
   * The nodes of the replicas file, in its order. None for a node that knows its cluster from its data, or
   * joins one.
   */
  readonly replicas: readonly NodeAddress[];
  /** A node of the cluster that this one joins or has joined, as `host:port`. */
  readonly join?: string | undefined;
  /** The zone of a node that joins for the first time. */
  readonly zone?: string | undefined;
  readonly zookeeper?: ZookeeperRoot;
  readonly hintLimits?: Partial<HintLimits>;
  /** Where the node keeps its data; without it, in memory. */
  readonly dataDirectory?: string;
  /** Whether to start without data on purpose, because it was lost. */
  readonly rebuild?: boolean;
  /** Whether a snapshot may become the data, as when a whole cluster is restored. */
  readonly restore?: boolean;
}

interface HomeComponents extends Omit<NodeContext, 'ring'> {
  /** What it finds in place of a data directory. */
  readonly directory: OpenDirectory | undefined;
  readonly identity: PeerIdentity | undefined;
  readonly onFailure: (reason: unknown) => void;
}

type NamedOptions = HomeOptions & { readonly clusterName: string };

/** @throws QuorateError that says what to do. */
export async function openHome(components: HomeComponents, options: NamedOptions): Promise<Disk> {
  const { clock, directory, node, onFailure } = components;
  const { dataDirectory } = options;
  refuseHomeless(options);
  const limits = { ...defaultHintLimits, ...options.hintLimits };
  if (directory !== undefined || dataDirectory === undefined) {
    const partitioner =
      options.partitioner ?? (await zookeeperPartitioner(components, options.zookeeper));
    const firstRing = nodeRing({ ...options, partitioner });
    const found = directory ?? new MemoryDirectory().open(clock);
    return openDisk(components, found, { limits, firstRing, onFailure });
  }
  // A node that may not join leaves nothing behind.
  const early = existsSync(dataDirectory) ? undefined : await join(components, options);
  const { clusterName, rebuild = false, restore = false } = options;
  const place = { node, clusterName, rebuild, restore };
  const opened = await DataDirectory.open(components, dataDirectory, place);
  let joined: JoinedCluster | undefined;
  let firstRing: Ring;
  try {
    joined = early ?? (await join(components, options, opened));
    firstRing =
      (joined && foundingRing(joined.ring)) ?? (await firstRingOf(components, options, opened));
  } catch (error: unknown) {
    await opened.close();
    throw error;
  }
  await opened.belongTo(firstRing.origin);
  const disk = await openDisk(components, opened, { limits, firstRing, onFailure });
  if (joined !== undefined) await follow(disk, joined);
  const known = [...options.replicas, ...disk.ring.current.addresses];
  if (known.some(({ name }) => name === node)) return disk;
  await disk.close(false);
  throw unlisted(options);
}

/** The origin alone does not preserve the node order of a ring that was founded with zones. */
function foundingRing(ring: Ring): Ring | undefined {
  const first = ringOfOrigin(ring.origin);
  return ring.hasZones && ring.epoch === first?.epoch ? ring : first;
}

/** Takes the ring that the cluster has now. */
async function follow({ ownData, peerData, ring }: Disk, joined: JoinedCluster): Promise<void> {
  const { nodes } = ring.current;
  // Who has left and joined again while this node was away comes with other data.
  for (const peer of joined.ring.nodes) if (!nodes.includes(peer)) peerData.forget(peer);
  await ring.adopt(joined.ring);
  if (ownData.clusterId === '') await ownData.joinCluster(joined.clusterId);
}

/** Asks for the ring, if the node is to join; one that has joined before can do without an answer. */
async function join(
  components: HomeComponents,
  { clusterName, host, join: through, port, rebuild = false, zone }: NamedOptions,
  opened?: DataDirectory,
): Promise<JoinedCluster | undefined> {
  const { identity, logger, node } = components;
  if (through === undefined) return undefined;
  // ClusterRestore announces a restored node, which keeps the ring of its snapshot.
  if (opened !== undefined && new RestoreMarker(opened.tables).isSet) return undefined;
  const { isRebuilding } = opened ?? { isRebuilding: rebuild };
  const clusterId = opened?.stateFile.read().provenance.clusterId ?? '';
  const addresses = opened?.ringFile.read().ring?.addresses ?? [];
  const known = addresses.find(({ name }) => name === node);
  const place = { host: host ?? known?.host, port: port ?? known?.port };
  const wish = { node, through, clusterName, clusterId, isRebuilding, zone, ...place };
  try {
    return await retryJoin(components, wish, known !== undefined, () =>
      joinCluster(components, wish, identity?.credentialsFor()),
    );
  } catch (error: unknown) {
    const { code, message } = QuorateError.from(error);
    if (known === undefined || code !== 'CONNECTION_FAILED') throw error;
    logger.warn('starting with the ring that this node knows', { reason: message });
    return undefined;
  }
}

async function firstRingOf(
  components: HomeComponents,
  options: HomeOptions,
  opened: DataDirectory,
): Promise<Ring> {
  const { node, replicas } = options;
  const kept = opened.firstRing;
  if (replicas.length > 0) {
    // An unused directory may remember the default from a start that ZooKeeper then rejected.
    const isUnused = opened.isEmpty && opened.ringFile.read().ring === undefined;
    const partitioner =
      options.partitioner ??
      (isUnused ? await zookeeperPartitioner(components, options.zookeeper) : undefined) ??
      kept?.partitioner.name;
    // Editing zones in the file must not move the replicas of an existing cluster.
    const isNew = isUnused && opened.stateFile.read().provenance.clusterId === '';
    return nodeRing({ ...options, partitioner }, isNew ? undefined : kept?.zones);
  }
  if (kept !== undefined) return kept;
  throw homeless(node);
}

/** @throws QuorateError CONFIGURATION if nothing can say which cluster the node belongs to. */
function refuseHomeless({ dataDirectory, join: through, node, replicas }: HomeOptions): void {
  if (through !== undefined) {
    if (dataDirectory !== undefined) return;
    const message = `${node} has to keep its data on disk to join a cluster: it would forget the ring`;
    throw new QuorateError('CONFIGURATION', { node }, message);
  }
  // A node that has joined before knows its cluster from its data.
  if (dataDirectory !== undefined && existsSync(dataDirectory)) return;
  if (replicas.length === 0) throw homeless(node);
  if (!replicas.some(({ name }) => name === node)) throw unlisted({ node, replicas });
}

function unlisted({ node, replicas }: Pick<HomeOptions, 'node' | 'replicas'>): QuorateError {
  if (replicas.length === 0) {
    const message = `${node} is no node of its cluster any more: to let it join again, delete its data directory and say --join host:port`;
    return new QuorateError('CONFIGURATION', { node }, message);
  }
  const names = replicas.map(({ name }) => name).join(', ');
  const message = `the replicas file has no node named "${node}"; it has ${names}; to add a node to a running cluster, leave the file out and say --join host:port`;
  return new QuorateError('CONFIGURATION', { node }, message);
}

function homeless(node: string): QuorateError {
  const message = `${node} is of no cluster yet: name the replicas file of a new one, or join a running one with --join host:port`;
  return new QuorateError('CONFIGURATION', { node }, message);
}
