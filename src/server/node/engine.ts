import type { RepairMode } from '../../model/repair-mode.ts';
import type { RingKeeper } from '../../model/ring.ts';
import type { Timer } from '../../runtime/clock.ts';
import type { EngineStats, PeerActivity } from '../api/request/engine.ts';
import { Coordinator } from '../coordinator/coordinator.ts';
import { ReadRepair } from '../coordinator/read-repair/read-repair.ts';
import { GcParticipant } from '../gc/gc-participant.ts';
import { TombstoneGc, tombstoneAgeMsDefault } from '../gc/tombstone-gc.ts';
import { HealthMonitor } from '../handlers/health-monitor.ts';
import { Healer } from '../hinted-handoff/healer.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import type { Membership } from '../membership/membership.ts';
import type { ClusterRegister } from '../peers/cluster-joining.ts';
import type { FrameDialer } from '../peers/codecs/frames.ts';
import { LinkSet } from '../peers/link-set.ts';
import type { Activity } from '../protocol/activity.ts';
import type { ClockMonitor, ClockVerdict } from '../protocol/clock-monitor.ts';
import type { HeartbeatStats } from '../protocol/heartbeat-stats.ts';
import type { HybridClock } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { AntiEntropy } from '../repair/anti-entropy.ts';
import { CorruptionRepair } from '../repair/corruption-repair.ts';
import { PaxosRepair } from '../repair/paxos-repair.ts';
import { RangeStreamer } from '../repair/range-streamer.ts';
import { Rebuild } from '../repair/rebuild.ts';
import { Scrubber } from '../repair/scrubber.ts';
import { SplitDetector } from '../repair/split-detector.ts';
import { ThresholdExchange } from '../repair/threshold-exchange.ts';
import { RecentChanges } from '../replica/recent-changes.ts';
import { Replica } from '../replica/replica.ts';
import type { CopyRoundService, GcRounds } from '../replica/replica-context.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import { BaselineKeeper } from '../topology/baseline-keeper.ts';
import { Bootstrap } from '../topology/bootstrap.ts';
import { Decommission } from '../topology/decommission.ts';
import { LoadMeter } from '../topology/load-meter.ts';
import { RingChanges } from '../topology/ring-changes.ts';
import { Watches } from '../watch/watches.ts';
import { ClockSupervisor } from './clock-supervisor.ts';
import type { Disk, DiskSpace } from './disk.ts';
import { NodeReplicaDirectory } from './replica-directory.ts';

/**
 * One node without its network: replica, coordinator, healing, links and membership, put together.
 * A real node gives it gRPC and the machine's clock, a simulator a virtual network and time; the
 * code in between is the same.
 */
export interface EngineContext extends Omit<NodeContext, 'ring'> {
  readonly dialerOf: (node: string) => FrameDialer;
  /** Who takes part, as ZooKeeper or the replicas file says. */
  readonly membership: Membership;
  /** Where a new cluster gets its identity, if not from its first node. */
  readonly register?: ClusterRegister | undefined;
  /** What the node keeps; the engine closes it. */
  readonly disk: Disk;
}

export interface EngineOptions {
  readonly clusterName: string;
  readonly mode: RepairMode;
  /** Called when the clock starts or stops blocking writes. */
  readonly onClockVerdict?: (verdict: ClockVerdict) => void;
  /** The run of this process: random 64 bits. */
  readonly incarnation: bigint;
  /** How long a walk through all records takes that looks for damage; 24 h by default. */
  readonly scrubPassMs?: number;
  /** How long tombstones are kept, and values after they have expired; 10 days by default. */
  readonly tombstoneAgeMs?: number;
  /** Whether to go on with the newest record left where several replicas have lost theirs. */
  readonly acceptsLoss?: boolean;
  /** Called once, when the node leaves the ring and takes no more requests. */
  readonly onDeparting?: () => void;
  /** Called once, with what to do, if the disk is an older copy of the one this node had. */
  readonly onOutdated?: (sentence: string) => void;
}

const markEveryMs = 60 * 60 * 1_000;

export class Engine {
  readonly clockMonitor: ClockMonitor;
  readonly hybridClock: HybridClock;
  readonly healthMonitor: HealthMonitor;
  readonly #clocks: ClockSupervisor;
  readonly coordinator: Coordinator;
  readonly floors: GcThresholdStore;
  readonly ledger: RepairBacklog;
  readonly links: LinkSet;
  readonly membership: Membership;
  readonly ring: RingKeeper;
  readonly storage: Storage;
  readonly context: NodeContext;
  readonly #options: EngineOptions;
  readonly #readRepair: ReadRepair;
  /** One for each node, this one included: a full disk misses writes like any other replica. */
  readonly #healers = new Map<string, Healer>();
  readonly #newHealer: (target: string) => Healer;
  readonly #disk: Disk;
  readonly copier: RangeStreamer;
  /** Set if the node started on a lost disk, even after the rebuild is over. */
  readonly rebuild: Rebuild | undefined;
  readonly corruptionRepair: CorruptionRepair;
  readonly antiEntropy: AntiEntropy;
  readonly splits: SplitDetector;
  readonly watches: Watches;
  readonly loadMeter: LoadMeter;
  readonly scrubber: Scrubber;
  readonly reclaim: TombstoneGc;
  readonly #replica: Replica;
  readonly #changes: RecentChanges;
  readonly #arrivals: Bootstrap;
  readonly ringChanges: RingChanges;
  readonly baseline: BaselineKeeper;
  readonly #decommission: Decommission;
  readonly #replicas: ReplicaDirectory;
  readonly #thresholdExchange: ThresholdExchange;
  #activity: readonly Activity[] = [];
  readonly #unfinished: PaxosRepair;
  #isOutdated = false;
  #markTimer: Timer | undefined;
  #isStopped = false;

  constructor(given: EngineContext, options: EngineOptions) {
    const { clock, membership, node, disk } = given;
    const context = { ...given, ring: disk.ring };
    this.ring = disk.ring;
    const settings = { tombstoneAgeMs: tombstoneAgeMsDefault, acceptsLoss: false, ...options };
    this.context = context;
    this.#options = options;
    this.#clocks = new ClockSupervisor(context, disk);
    this.clockMonitor = this.#clocks.monitor;
    this.hybridClock = this.#clocks.hybridClock;
    this.membership = membership;
    this.#disk = disk;
    this.storage = disk.storage;
    this.ledger = disk.ledger;
    this.floors = disk.floors;
    this.#changes = new RecentChanges({ ...context, ...disk, ...options });
    this.#arrivals = new Bootstrap({ ...context, ...disk });
    const shared = {
      ...context,
      ...disk,
      ...settings,
      clockMonitor: this.clockMonitor,
      changes: this.#changes,
      arrivals: this.#arrivals,
      hybridClock: this.hybridClock,
      onNews: (news: HeartbeatStats) =>
        this.#clocks.advanceVersionClock(news.versionTimeMsMin ?? 0),
      onOutdated: () => this.#onOutdated(),
      knowsThresholds: () => this.#thresholdExchange.knowsAll,
      hasHandedOver: () => this.#decommission.isOver,
    };
    const reclaim = roundsOf(() => member);
    const replica = new Replica({ ...shared, copies: copiesOf(() => this.copier), reclaim });
    this.#replica = replica;
    this.links = new LinkSet({ ...shared, service: replica, news: () => this.#news() });
    this.#replicas = new NodeReplicaDirectory(node, replica, this.links);
    const healing = { ...shared, replicas: this.#replicas, capabilities: this.links.capabilities };
    this.healthMonitor = new HealthMonitor({ ...healing, clocks: this.#clocks, links: this.links });
    this.ringChanges = new RingChanges(healing);
    this.baseline = new BaselineKeeper(healing, this.links, this.ringChanges);
    this.#thresholdExchange = new ThresholdExchange({
      ...healing,
      isAdopting: () => disk.kind === 'memory' || this.rebuild?.status().isOver === false,
    });
    this.copier = new RangeStreamer({
      ...healing,
      floorsOf: this.#thresholdExchange,
      own: replica,
    });
    const copying = { ...healing, copier: this.copier, replica };
    const member = new GcParticipant({
      ...copying,
      isDurable: disk.kind === 'durable',
      onRaised: () => this.reclaim.lookSoon(),
      compareFloors: () => this.#thresholdExchange.verify(),
    });
    this.reclaim = new TombstoneGc({ ...healing, recovery: member.recovery });
    this.rebuild =
      disk.rebuild &&
      new Rebuild({
        ...copying,
        progress: disk.rebuild,
        hasShownRing: (peer) => this.links.hasShownRing(peer),
      });
    this.corruptionRepair = new CorruptionRepair(healing);
    this.splits = new SplitDetector(healing);
    this.antiEntropy = new AntiEntropy({ ...copying, splits: this.splits });
    this.scrubber = new Scrubber(shared);
    this.#newHealer = (target) => new Healer(healing, target);
    disk.onSpace((space) => this.#onSpace(space));
    this.#readRepair = new ReadRepair(clock, this.#replicas);
    const helpers = { hints: disk.ledger, capabilities: this.links.capabilities };
    this.coordinator = new Coordinator({ ...healing, ...helpers, readRepair: this.#readRepair });
    const parts = { ...healing, coordinator: this.coordinator };
    this.#decommission = new Decommission(parts, () => this.#onDeparting());
    this.watches = new Watches(parts);
    this.loadMeter = new LoadMeter(parts);
    const finish = (key: Uint8Array) => this.coordinator.completePaxosRound(key);
    this.#unfinished = new PaxosRepair({ ...shared, finish });
  }

  /** Starts everything; settles when the node is able to take requests, within about 2 s. */
  async start(): Promise<void> {
    const { node } = this.context;
    this.membership.reportIncarnation(node, this.#options.incarnation);
    this.ring.onChange((ring, before) => {
      this.#changes.followRing(node, ring, before);
      this.#followNodes(ring.nodes);
    });
    this.membership.onRecovered(() => this.#heal());
    this.links.onLive((node) => {
      this.#readRepair.forget(node);
      this.#heal();
      void this.#thresholdExchange.ask(node);
    });
    this.#followNodes(this.ring.current.nodes);
    this.#arrivals.start({ replicas: this.#replicas, copier: this.copier });
    this.ringChanges.start();
    this.baseline.start();
    this.#decommission.start();
    this.#clocks.start(this.links, this.#options.onClockVerdict);
    this.healthMonitor.start();
    this.rebuild?.start();
    this.corruptionRepair.start();
    this.antiEntropy.start();
    this.loadMeter.start();
    this.#unfinished.start();
    if (this.#disk.kind === 'durable') {
      this.scrubber.start();
      this.reclaim.start();
    }
    await Promise.all([this.links.start(), this.#clocks.untilPastPreviousRun()]);
    // The first clock sample of a peer arrives one round trip after its link is up.
    const isUnsampled = (peer: string) =>
      peer !== node && this.links.isLive(peer) && this.clockMonitor.aheadMs(peer) === undefined;
    await this.#clocks.untilCompared(
      () => this.rebuild !== undefined || this.ring.current.nodes.some(isUnsampled),
    );
  }

  /** Takes requests from now on. */
  open(): void {
    if (this.#isStopped) return;
    this.coordinator.accept(true);
    this.#markHourly();
  }

  /** Why a lost disk cannot be rebuilt now, as a sentence; `undefined` if nothing is in the way. */
  get rebuildProblem(): string | undefined {
    if (this.rebuild?.status().isOver !== false) return undefined;
    if (this.#clocks.verdict !== 'apart') return undefined;
    const aheadMs = this.clockMonitor.aheadOfOthersMs();
    const distance = `${Math.abs(aheadMs / 1_000).toFixed(1)} s ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
    return `${this.context.node} cannot rebuild its data, for its clock is ${distance} the others: set it right, then start again`;
  }

  /** What is counted and measured here and nowhere else. */
  async numbers(): Promise<EngineStats> {
    const { inFlight, writeBacks } = this.coordinator;
    return {
      requestsInFlight: inFlight,
      watches: this.watches.count,
      writeBacks,
      readRepairs: this.#readRepair.sent,
      takesWrites: this.#replica.standing.takesWrites,
      disk: await this.#disk.measure(),
    };
  }

  /** See EngineService. */
  exchangeActivity(recent: readonly Activity[]): readonly PeerActivity[] {
    this.#activity = recent;
    return this.context.ring.current.nodes.map((node) => {
      return { node, recent: this.links.linkTo(node)?.news?.activity ?? [] };
    });
  }

  /** Takes no more requests; settles when those that are in flight have ended. */
  async drain(): Promise<void> {
    this.#isStopped = true;
    this.watches.stop();
    this.coordinator.accept(false);
    await this.coordinator.idle();
  }

  /**
   * Ends all of it.
   *
   * @param isKilled whether to leave the disk as after the death of a process.
   */
  async stop(isKilled = false): Promise<void> {
    this.#isStopped = true;
    this.watches.stop();
    this.#changes.answerAll();
    this.coordinator.accept(false);
    this.#clocks.stop();
    this.healthMonitor.stop();
    this.#markTimer?.cancel();
    const healed = [...this.#healers.values()].map((healer) => healer.stop());
    this.links.stop();
    // What waits for tokens that this node was entering gets an answer now.
    this.#replica.setStatus({ servesReads: false, takesWrites: false, takesOnlyDeletes: false });
    this.#readRepair.stop();
    this.scrubber.stop();
    await Promise.all([
      ...healed,
      this.copier.stop(),
      this.#arrivals.stop(),
      this.ringChanges.stop(),
      this.baseline.stop(),
      this.rebuild?.stop(),
      this.corruptionRepair.stop(),
      this.antiEntropy.stop(),
      this.loadMeter.stop(),
      this.#unfinished.stop(),
      this.reclaim.stop(),
    ]);
    await this.#disk.close(!isKilled && this.coordinator.isIdle);
  }

  #news(): HeartbeatStats {
    return {
      entries: this.storage.entryCount(),
      debts: this.context.ring.current.nodes.flatMap((node) => this.ledger.backlogOf(node) ?? []),
      activity: this.#activity,
      loads: this.loadMeter.packed,
      versionTimeMsMin: this.#clocks.versionTimeMsMin,
      health: this.healthMonitor.report(),
    };
  }

  #onSpace(space: DiskSpace): void {
    const { logger } = this.context;
    const takesWrites = space === 'available';
    const takesOnlyDeletes = space === 'reserve-only';
    if (takesWrites) logger.info('the disk has room again: this node takes writes');
    else
      logger.error(
        `the disk is full: this node answers reads${takesOnlyDeletes ? ' and deletes' : ''} only`,
      );
    this.#replica.setStatus({ takesWrites, takesOnlyDeletes });
    if (takesWrites) this.#heal();
  }

  /** Nodes have joined the ring, or left it. */
  #followNodes(nodes: readonly string[]): void {
    if (this.#isStopped) return;
    this.clockMonitor.followRing(nodes, this.ring.current.preferenceList(0).length);
    for (const target of nodes) {
      if (this.#healers.has(target)) continue;
      const healer = this.#newHealer(target);
      this.#healers.set(target, healer);
      healer.start();
    }
  }

  /** Something has changed that debts may have waited for. */
  #heal(): void {
    for (const healer of this.#healers.values()) healer.wake();
  }

  #onDeparting(): void {
    void this.drain();
    this.#options.onDeparting?.();
  }

  #onOutdated(): void {
    this.#replica.setStatus({ servesReads: false });
    if (this.#isOutdated) return;
    this.#isOutdated = true;
    const { node, logger } = this.context;
    const sentence = `the data of ${node} is an older copy: the others have purged tombstones since that it never saw, so deleted keys could return; start it with --rebuild`;
    logger.error(sentence);
    this.#options.onOutdated?.(sentence);
  }

  /** The marks reveal an old copy of the disk: it lacks the latest ones. */
  #markHourly(): void {
    this.#disk.ownData.mark(this.context.random.uint64());
    this.#markTimer = this.context.clock.schedule(markEveryMs, () => this.#markHourly());
  }
}

/** Those of a copier that is made later, since it needs the replica that asks for them. */
function copiesOf(copier: () => RangeStreamer): CopyRoundService {
  return {
    want: (round, tokens) => copier().want(round, tokens),
    fetch: (key) => copier().fetch(key),
  };
}

/** The rounds of a member that is made later, since it needs the replica that takes part in them. */
function roundsOf(member: () => GcParticipant): GcRounds {
  return {
    answer: (request) => member().answer(request),
    watchedBelow: (token) => member().watchedBelow(token),
    noteStored: (token, key) => member().noteStored(token, key),
    untilReopened: (token) => member().untilReopened(token),
    raiseTo: (token, floor) => member().raiseTo(token, floor),
  };
}
