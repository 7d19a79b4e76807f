import { QuorateError } from '../../base/quorate-error.ts';
import { formatHostPort, type NodeAddress, peerPortOf } from '../../model/node-address.ts';
import { sleep } from '../../runtime/clock.ts';
import type { ApiServer } from '../api/api-server.ts';
import type { NodeStatus } from '../handlers/cluster-handlers.ts';
import type { NodeEngineService } from '../handlers/engine-service.ts';
import type { ZookeeperMembership } from '../membership/zookeeper-membership.ts';
import type { Refusal } from '../peers/codecs/frames.ts';
import { liveSilenceMsMax } from '../peers/peer-link.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ClusterRestore } from './cluster-restore.ts';
import type { Engine } from './engine.ts';
import type { QuorateNodeComponents, QuorateNodeOptions } from './node-options.ts';
import { createNodeParts } from './node-parts.ts';
import { type NodeResources, openNodeResources } from './node-resources.ts';
import type { PeerServer } from './peer-server.ts';
import type { Warnings } from './warnings.ts';

/** How long requests in flight may take once the node is told to stop. */
const drainMsMax = 5_000;

const joinedCheckMs = 20;
/** How long a start waits for ZooKeeper before it goes on without it. */
const zookeeperWaitMsMax = 5_000;

/** Where a node listens. */
export interface NodePorts {
  readonly port: number;
  readonly peerPort: number;
}

/** A node: the engine, the door for clients, and a port for the other nodes. */
export class QuorateNode {
  readonly #context: NodeContext;
  readonly #options: QuorateNodeOptions;
  readonly #own: NodeAddress;
  readonly #engine: Engine;
  readonly #restore: ClusterRestore;
  readonly #service: NodeEngineService;
  readonly #apiServer: ApiServer;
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
    const resources = await openNodeResources(components, options);
    return new QuorateNode(resources, options, (sentence) => components.onOutdated?.(sentence));
  }

  private constructor(
    resources: NodeResources,
    options: QuorateNodeOptions,
    onOutdated: (sentence: string) => void,
  ) {
    const { context, addresses, restore } = resources;
    this.#restore = restore;
    this.#context = context;
    this.#options = options;
    this.#own = addresses.of(context.node);
    const parts = createNodeParts(resources, options, {
      status: () => this.#status,
      onOutdated,
      onDeparting: () => {
        this.#status = 'draining';
        this.#tellHealth();
      },
      onClockVerdict: (verdict) => {
        this.#isClockApart = verdict === 'apart';
        this.#tellHealth();
      },
    });
    this.#engine = parts.engine;
    this.#service = parts.service;
    this.#zookeeper = parts.zookeeper;
    this.#warnings = parts.warnings;
    this.#apiServer = parts.apiServer;
    this.#peerServer = parts.peerServer;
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
    const bound = await this.#apiServer.listen(host, port);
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
    this.#apiServer.kill();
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
    await this.#apiServer.stop();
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
