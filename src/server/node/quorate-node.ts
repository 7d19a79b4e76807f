import { QuorateError } from '../../base/quorate-error.ts';
import { formatHostPort, type NodeAddress, peerPortOf } from '../../model/node-address.ts';
import type { RepairMode } from '../../model/repair-mode.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import type { Logger } from '../../runtime/logger.ts';
import { resourceLimits } from '../../runtime/resource-limits.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import type { IdentityFiles } from '../../tls/identity-files.ts';
import { clientConnections } from '../../zookeeper/zookeeper-connection.ts';
import { ZookeeperSession } from '../../zookeeper/zookeeper-session.ts';
import { ApiServer } from '../api/api-server.ts';
import { AddressBook } from '../handlers/address-book.ts';
import type { NodeStatus } from '../handlers/cluster-handlers.ts';
import { NodeEngineService } from '../handlers/engine-service.ts';
import { StaticMembership } from '../membership/membership.ts';
import { ZookeeperMembership } from '../membership/zookeeper-membership.ts';
import type { Refusal } from '../peers/codecs/frames.ts';
import { liveSilenceMsMax } from '../peers/peer-link.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { ClusterRestore } from './cluster-restore.ts';
import type { Disk, OpenDirectory } from './disk.ts';
import { Engine } from './engine.ts';
import { JoinAdmission } from './join-admission.ts';
import { followNodeIdentity } from './node-identity.ts';
import { type HomeOptions, openHome } from './open-node-storage.ts';
import { PeerIdentity } from './peer-identity.ts';
import { PeerServer, servePeersOnClientPort } from './peer-server.ts';
import { GrpcDialer } from './peer-stream.ts';
import { publicClusterId } from './public-cluster-id.ts';
import { Warnings } from './warnings.ts';
import { zoneWarnings } from './zone-warnings.ts';

/** How a node is set up; the defaults are those of the command line. */
export interface QuorateNodeOptions extends HomeOptions {
  /** Where to listen to the other nodes; as its own line says by default, a free port if 0. */
  readonly peerPort?: number;
  /** Names by which browsers reach this node, besides the hosts of all nodes. */
  readonly allowedHosts?: readonly string[];
  readonly mode: RepairMode;
  readonly clusterName?: string;
  /** How long tombstones are kept, and values after they have expired; 10 days by default. */
  readonly tombstoneAgeMs?: number;
  /** Whether to go on with the newest record left where several replicas have lost theirs. */
  readonly acceptsLoss?: boolean;
  /** How it speaks TLS, on both ports; without it, it does not. */
  readonly tls?: TlsOptions;
  /** The file that says who may do what; without it, everybody may do everything. */
  readonly usersFile?: string;
  /** How many processes of their own speak with clients; 0 by default: the node's does. */
  readonly doors?: number;
  /** Where ZooKeeper is; without it, membership is what the replicas file and the links say. */
  readonly zookeeper?: ZookeeperOptions;
}

interface TlsOptions extends IdentityFiles {
  readonly certificate: string;
  /** Whether those are sent away who come without TLS. */
  readonly isRequired: boolean;
}

interface ZookeeperOptions {
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** Where the cluster's znodes are, as `/quorate`. */
  readonly root: string;
  /** `user:password` that protects the znodes; without it anybody can change them. */
  readonly auth?: string;
  /** How long a new cluster waits for all its nodes; 10,000 ms by default. */
  readonly startupWindowMs?: number;
  /** 6,000 ms by default; the server may grant another. */
  readonly sessionTimeoutMs?: number;
}

export interface QuorateNodeComponents {
  readonly logger: Logger;
  /** The node's clock; the machine's by default. Tests use wrong ones. */
  readonly clock?: Clock;
  /** What the node finds in place of a data directory. */
  readonly directory?: OpenDirectory;
  /**
   * Called when the disk has failed: nothing is acknowledged any more, and the process should end.
   */
  readonly onDiskFailure?: (reason: unknown) => void;
  /**
   * Called with what to do if the disk is not the one this node had: an older copy of it or, once
   * the node was ready, a different one than a peer knows.
   */
  readonly onOutdated?: (sentence: string) => void;
}

const clusterNameDefault = 'quorate';
/** How long requests in flight may take once the node is told to stop. */
const drainMsMax = 5_000;

const joinedCheckMs = 20;
/** How long a start waits for ZooKeeper before it goes on without it. */
const zookeeperWaitMsMax = 5_000;
const startupWindowMsDefault = 10_000;
const zookeeperSessionMsDefault = 6_000;

/** Where a node listens. */
export interface NodePorts {
  readonly port: number;
  readonly peerPort: number;
}

interface OpenedParts {
  readonly addresses: AddressBook;
  readonly disk: Disk;
  readonly identity: PeerIdentity | undefined;
  readonly restore: ClusterRestore;
}

/** A node: the engine, the door for clients, and a port for the other nodes. */
export class QuorateNode {
  readonly #context: NodeContext;
  readonly #options: QuorateNodeOptions;
  readonly #own: NodeAddress;
  readonly #engine: Engine;
  readonly #restore: ClusterRestore;
  readonly #service: NodeEngineService;
  readonly #door: ApiServer;
  /** `undefined` if peers use the client port. */
  readonly #peerServer: PeerServer | undefined;
  readonly #zookeeper: ZookeeperMembership | undefined;
  readonly #warnings: Warnings;
  #status: NodeStatus = 'initializing';
  #isClockApart = false;
  #outcastFor: Refusal | undefined;
  #listening: Promise<NodePorts> | undefined;
  #stopping: Promise<void> | undefined;

  /**
   * Opens what the node keeps.
   *
   * @throws QuorateError CONFIGURATION if it is of no cluster, or if its data directory is not whole, not its
   * own, or in use.
   */
  static async open(
    components: QuorateNodeComponents,
    options: QuorateNodeOptions,
  ): Promise<QuorateNode> {
    const { logger, onDiskFailure: onFailure = () => undefined } = components;
    const { node, clusterName = clusterNameDefault } = options;
    const clock = components.clock ?? new SystemClock();
    const parts = { node, logger, clock, random: new SystemRandom() };
    const identity = peerIdentity(parts, clusterName, options.tls);
    const disk = await openHome(
      { ...parts, directory: components.directory, identity, onFailure },
      { ...options, clusterName },
    );
    const context = { ...parts, ring: disk.ring, memoryBytes: resourceLimits().memoryBytes };
    for (const warning of zoneWarnings(disk.ring.current, options)) logger.warn(warning);
    const addresses = new AddressBook(options.replicas, disk.ring);
    const marker = disk.restoreMarker;
    const restore = new ClusterRestore({ ...context, addresses, identity, marker });
    await restore.announce(options, clusterName).catch(async (error: unknown) => {
      await disk.close(false);
      throw error;
    });
    return new QuorateNode(context, { addresses, disk, identity, restore }, options, (sentence) =>
      components.onOutdated?.(sentence),
    );
  }

  private constructor(
    context: NodeContext,
    { addresses, disk, identity, restore }: OpenedParts,
    options: QuorateNodeOptions,
    onOutdated: (sentence: string) => void,
  ) {
    const { node, random, ring } = context;
    const { mode } = options;
    const clusterName = options.clusterName ?? clusterNameDefault;
    this.#restore = restore;
    this.#context = context;
    this.#options = options;
    this.#own = addresses.of(node);
    const incarnation = random.uint64();
    this.#warnings = new Warnings(context, {
      address: { host: options.host ?? this.#own.host, port: options.port ?? this.#own.port },
      identity: identity?.tls.identity,
      isOpen: options.usersFile === undefined,
    });
    this.#zookeeper = createZookeeper(context, disk, options, { ...this.#own, incarnation });
    this.#engine = new Engine(
      {
        ...context,
        membership: this.#zookeeper ?? new StaticMembership(ring),
        register: this.#zookeeper,
        disk,
        dialerOf: (peer) =>
          new GrpcDialer(() => peerAddress(addresses.of(peer)), identity?.credentialsFor(peer)),
      },
      {
        clusterName,
        mode,
        incarnation,
        onOutdated,
        ...(options.tombstoneAgeMs !== undefined && { tombstoneAgeMs: options.tombstoneAgeMs }),
        acceptsLoss: options.acceptsLoss ?? false,
        onDeparting: () => {
          this.#status = 'draining';
          this.#tellHealth();
        },
        onClockVerdict: (verdict) => {
          this.#isClockApart = verdict === 'apart';
          this.#tellHealth();
        },
      },
    );
    this.#service = new NodeEngineService(
      {
        ...context,
        ...this.#engine,
        snapshots: disk.snapshots,
        numbers: () => this.#engine.numbers(),
        exchangeActivity: (recent) => this.#engine.exchangeActivity(recent),
      },
      {
        clusterName,
        clusterId: () => publicClusterId(disk.ownData.clusterId),
        mode,
        addresses,
        storageKind: disk.kind,
        status: () => this.#status,
        warnings: () => [...this.#warnings.sentences, ...this.#engine.splits.warnings()],
      },
    );
    const transport = { ...context, transportClock: new SystemClock() };
    const { usersFile: path } = options;
    const users = path === undefined ? undefined : { path, clusterName };
    const hosts = [...addresses.all.map(({ host }) => host), ...(options.allowedHosts ?? [])];
    // Heartbeats must not queue behind client traffic in a worker process.
    const sharesPort = this.#own.port !== 0 && this.#own.port === this.#own.peerPort;
    this.#door = new ApiServer(
      { ...transport, engine: this.#service },
      { hosts, tls: identity?.tls, users, processes: sharesPort ? 0 : options.doors },
    );
    const { links, ringChanges } = this.#engine;
    const admission = new JoinAdmission({
      ...context,
      addresses,
      clusterName,
      isDurable: disk.kind === 'durable',
      isRestoring: () => disk.restoreMarker.isSet,
      links,
      ownData: disk.ownData,
      ringChanges,
    });
    const peers = { ...transport, links, identity, admission };
    if (sharesPort) servePeersOnClientPort(peers, this.#door);
    else this.#peerServer = new PeerServer(peers);
    this.#engine.links.onDataRefused((refusal) => this.#onDataRefused(refusal, onOutdated));
    this.#reportMembership();
  }

  #reportMembership(): void {
    // Without ZooKeeper the replicas file says who takes part, and that is never out of date.
    if (this.#zookeeper === undefined) this.#service.report({ isMembershipCurrent: true });
    this.#zookeeper?.onState((state) =>
      this.#service.report({ isMembershipCurrent: state !== 'lost' }),
    );
  }

  /**
   * Listens, if it does not yet.
   *
   * @throws QuorateError CONFIGURATION if a port is taken.
   */
  listen(): Promise<NodePorts> {
    this.#listening ??= this.#listen();
    return this.#listening;
  }

  async #listen(): Promise<NodePorts> {
    const own = this.#own;
    const { host = own.host, port = own.port, peerPort = peerPortOf(own) } = this.#options;
    const bound = await this.#door.listen(host, port);
    return { port: bound, peerPort: (await this.#peerServer?.listen(host, peerPort)) ?? bound };
  }

  /**
   * Listens, meets the peers, and takes requests. Settles when the node is ready.
   *
   * @throws QuorateError CONFIGURATION if the port is taken, if every peer that answers refuses
   * this node, or if one refuses it for its data.
   */
  async start(): Promise<void> {
    try {
      await this.listen();
    } catch (error: unknown) {
      await this.stop();
      throw error;
    }
    // Its doors take a moment to begin.
    if (this.#stopping !== undefined) return;
    await Promise.all([this.#engine.start(), this.#zookeeper?.start(zookeeperWaitMsMax)]);
    const rejection = await this.#untilJoined();
    const isEnding = () => Boolean(this.#stopping ?? this.#outcastFor ?? this.#zookeeper?.problem);
    if (rejection === undefined) await this.#restore.commit(this.#engine, isEnding);
    const { message } = rejection ?? this.#outcastFor ?? {};
    const refusal = this.#zookeeper?.problem ?? message ?? this.#engine.rebuildProblem;
    if (refusal !== undefined) {
      await this.stop();
      throw new QuorateError('CONFIGURATION', {}, refusal);
    }
    if (this.#status === 'draining') return;
    this.#engine.open();
    this.#warnings.start();
    this.#status = 'ready';
    this.#tellHealth();
  }

  /**
   * Waits until this node has joined its cluster; one that had joined before is in at once.
   * @returns why no peer talks to it, if that is so. Peers may still believe in the last run of
   * this node if its connections ended without a word, until it has been silent for a while.
   */
  async #untilJoined(): Promise<Refusal | undefined> {
    const { clock } = this.#context;
    const { links } = this.#engine;
    const untilMs = clock.monotonicMs() + 2 * liveSilenceMsMax;
    while (this.#status !== 'draining') {
      const [refusal, ...others] = links.outcastFor();
      const isDuplicate = [refusal, ...others].some((one) => one?.reason === 'duplicate-node');
      const mayPass = isDuplicate && clock.monotonicMs() < untilMs;
      if (refusal !== undefined && !mayPass) return refusal;
      if (this.#outcastFor !== undefined || (links.isJoined && !mayPass)) return undefined;
      await sleep(clock, joinedCheckMs);
    }
    return undefined;
  }

  /** Where clients reach this node. */
  get address(): string {
    return formatHostPort(this.#own);
  }

  /** Whether another node can be asked now. */
  isLive(peer: string): boolean {
    return this.#engine.links.isLive(peer);
  }

  /** Whether another node can be asked now, and how its clock differs is known. */
  hasMet(peer: string): boolean {
    return this.isLive(peer) && this.#engine.clockMonitor.aheadMs(peer) !== undefined;
  }

  /** Compares its clock with another node's again; {@link hasMet} says when that is done. */
  compareClock(peer: string): void {
    this.#engine.clockMonitor.forget(peer);
    this.#engine.links.linkTo(peer)?.ping();
  }

  /**
   * Ends at once, as if the process were killed: it answers nothing more, and leaves its disk as
   * after a crash. Settles when the node may be started again.
   */
  kill(): Promise<void> {
    this.#status = 'draining';
    this.#door.kill();
    this.#peerServer?.kill();
    this.#stopping ??= this.#die();
    return this.#stopping;
  }

  /** Refuses new requests, finishes those in flight, and stops, once. Settles within about 8 s. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #die(): Promise<void> {
    this.#warnings.stop();
    await Promise.all([this.#engine.stop(true), this.#zookeeper?.stop()]);
  }

  async #stop(): Promise<void> {
    this.#status = 'draining';
    this.#tellHealth();
    this.#warnings.stop();
    await this.#drain();
    await this.#zookeeper?.stop();
    // What was asked before still needs the disk.
    await this.#door.stop();
    await this.#engine.stop();
    await this.#peerServer?.stop();
  }

  /** One peer is enough, or two nodes that lost their disks would make a quorum of nothing. */
  #onDataRefused(refusal: Refusal, onOutdated: (sentence: string) => void): void {
    const isKnown = this.#outcastFor !== undefined;
    this.#outcastFor = refusal;
    if (isKnown || this.#status !== 'ready') return;
    this.#status = 'draining';
    this.#tellHealth();
    void this.#engine.drain();
    onOutdated(refusal.message);
  }

  #drain(): Promise<void> {
    return new Promise((resolve) => {
      const limit = this.#context.clock.schedule(drainMsMax, resolve);
      void this.#engine.drain().then(() => {
        limit.cancel();
        resolve();
      });
    });
  }

  #tellHealth(): void {
    this.#service.report({ isReady: this.#status === 'ready' && !this.#isClockApart });
  }
}

function createZookeeper(
  context: NodeContext,
  { ownData }: Disk,
  { zookeeper }: QuorateNodeOptions,
  { host, port, incarnation }: NodeAddress & { readonly incarnation: bigint },
): ZookeeperMembership | undefined {
  if (zookeeper === undefined) return undefined;
  const { servers, root, auth, sessionTimeoutMs = zookeeperSessionMsDefault } = zookeeper;
  const session = new ZookeeperSession(
    { ...context, connect: clientConnections(undefined, auth) },
    { servers, root, sessionTimeoutMs },
  );
  return new ZookeeperMembership({
    ...context,
    session,
    own: { host, port, incarnation },
    clusterId: () => ownData.clusterId,
    startupWindowMs: zookeeper.startupWindowMs ?? startupWindowMsDefault,
  });
}

/** @throws QuorateError CONFIGURATION if the certificate is not this node's. */
function peerIdentity(
  { node, clock, logger }: Omit<NodeContext, 'ring'>,
  cluster: string,
  tls: TlsOptions | undefined,
): PeerIdentity | undefined {
  if (tls === undefined) return undefined;
  const identity = followNodeIdentity(
    { clock, logger },
    { cluster, kind: 'node', name: node },
    tls,
  );
  return new PeerIdentity({ identity, isRequired: tls.isRequired }, cluster);
}

function peerAddress(address: NodeAddress): string {
  return formatHostPort({ host: address.host, port: peerPortOf(address) });
}
