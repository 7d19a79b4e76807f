import type { RingKeeper } from '../../model/ring.ts';
import type { Timer } from '../../runtime/clock.ts';
import type { EngineStats, PeerActivity } from '../api/request/engine.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import type { TombstoneGc } from '../gc/tombstone-gc.ts';
import type { HealthMonitor } from '../handlers/health-monitor.ts';
import type { RepairBacklog } from '../hinted-handoff/repair-backlog.ts';
import { RepairScheduler } from '../hinted-handoff/repair-scheduler.ts';
import type { Locks } from '../locks/locks.ts';
import type { Membership } from '../membership/membership.ts';
import type { LinkSet } from '../peers/link-set.ts';
import { type Activity, peakRequestRate } from '../protocol/activity.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { HeartbeatStats } from '../protocol/heartbeat-stats.ts';
import type { HybridClock } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { AntiEntropy } from '../repair/anti-entropy.ts';
import type { CorruptionRepair } from '../repair/corruption-repair.ts';
import type { RangeStreamer } from '../repair/range-streamer.ts';
import type { Rebuild } from '../repair/rebuild.ts';
import type { Scrubber } from '../repair/scrubber.ts';
import type { SplitDetector } from '../repair/split-detector.ts';
import type { Storage } from '../storage/records/storage.ts';
import type { GcThresholdStore } from '../storage/state/gc-threshold-store.ts';
import type { LoadMeter } from '../topology/load-meter.ts';
import type { RingChanges } from '../topology/ring-changes.ts';
import type { Watches } from '../watch/watches.ts';
import type { Disk, DiskSpace } from './disk.ts';
import type { EngineContext, EngineOptions } from './engine-options.ts';
import { createEngineParts, type EngineParts } from './engine-parts.ts';

const markEveryMs = 60 * 60 * 1_000;

/**
 * A node without its transport. Starts, connects and stops the components of engine-parts.ts.
 * Production supplies gRPC and the system clock, and the simulator a virtual network and virtual
 * time, so both run the same code.
 */
export class Engine {
  readonly clockMonitor: ClockMonitor;
  readonly hybridClock: HybridClock;
  readonly healthMonitor: HealthMonitor;
  readonly coordinator: Coordinator;
  readonly gcThresholds: GcThresholdStore;
  readonly backlog: RepairBacklog;
  readonly links: LinkSet;
  readonly membership: Membership;
  readonly ring: RingKeeper;
  readonly storage: Storage;
  readonly context: NodeContext;
  readonly streamer: RangeStreamer;
  /** Set if the node started with a rebuild, and remains set after the rebuild completes. */
  readonly rebuild: Rebuild | undefined;
  readonly corruptionRepair: CorruptionRepair;
  readonly antiEntropy: AntiEntropy;
  readonly splits: SplitDetector;
  readonly watches: Watches;
  readonly locks: Locks;
  readonly loadMeter: LoadMeter;
  readonly scrubber: Scrubber;
  readonly tombstoneGc: TombstoneGc;
  readonly ringChanges: RingChanges;
  readonly #parts: EngineParts;
  readonly #options: EngineOptions;
  readonly #disk: Disk;
  #space: DiskSpace = 'available';
  /** One per node, including this one: the local replica misses writes while its disk is full. */
  readonly #repairSchedulers = new Map<string, RepairScheduler>();
  #activity: readonly Activity[] = [];
  #isOutdated = false;
  #markTimer: Timer | undefined;
  #isStopped = false;

  constructor(environment: EngineContext, options: EngineOptions) {
    const { disk, dialerOf, membership, register, ...runtime } = environment;
    this.context = { ...runtime, ring: disk.ring };
    this.#options = options;
    this.#disk = disk;
    const parts = createEngineParts({
      context: this.context,
      disk,
      options,
      network: { dialerOf, membership, register },
      heartbeatStats: () => this.#heartbeatStats(),
      requestRate: () => this.#requestRate(),
      onOutdated: () => this.#onOutdated(),
      onDeparting: () => this.#onDeparting(),
    });
    this.#parts = parts;
    this.gcThresholds = disk.gcThresholds;
    this.backlog = disk.backlog;
    this.ring = disk.ring;
    this.storage = disk.storage;
    this.membership = membership;
    this.antiEntropy = parts.antiEntropy;
    this.hybridClock = parts.clocks.hybridClock;
    this.clockMonitor = parts.clocks.monitor;
    this.coordinator = parts.coordinator;
    this.corruptionRepair = parts.corruptionRepair;
    this.healthMonitor = parts.healthMonitor;
    this.links = parts.links;
    this.loadMeter = parts.loadMeter;
    this.rebuild = parts.rebuild;
    this.ringChanges = parts.ringChanges;
    this.scrubber = parts.scrubber;
    this.splits = parts.splits;
    this.streamer = parts.streamer;
    this.tombstoneGc = parts.tombstoneGc;
    this.watches = parts.watches;
    this.locks = parts.locks;
    disk.onSpace((space) => this.#onSpace(space));
    parts.watchdog.onChange(() => this.#updateWritability());
  }

  /** Starts all components. Resolves, typically within 2 s, when {@link open} may be called. */
  async start(): Promise<void> {
    const { node } = this.context;
    this.membership.reportIncarnation(node, this.#options.incarnation);
    this.ring.onChange((ring, before) => {
      this.#parts.changes.followRing(node, ring, before);
      this.#onRingMembers(ring.nodes);
    });
    this.membership.onRecovered(() => this.#wakeRepairSchedulers());
    this.links.onLive((node) => {
      this.#parts.readRepair.forget(node);
      this.#wakeRepairSchedulers();
      void this.#parts.thresholdExchange.ask(node);
    });
    this.#onRingMembers(this.ring.current.nodes);
    this.#parts.bootstrap.start({ replicas: this.#parts.replicas, streamer: this.streamer });
    this.ringChanges.start();
    this.#parts.baselineRollback.start();
    this.#parts.decommission.start();
    this.#parts.clocks.start(this.links, this.#options.onClockVerdict);
    this.#parts.watchdog.start();
    this.healthMonitor.start();
    this.rebuild?.start();
    this.corruptionRepair.start();
    this.antiEntropy.start();
    this.loadMeter.start();
    this.#parts.paxosRepair.start();
    if (this.#disk.kind === 'durable') {
      this.scrubber.start();
      this.tombstoneGc.start();
    }
    await Promise.all([this.links.start(), this.#parts.clocks.untilPastPreviousRun()]);
    // The first clock sample of a peer arrives one round trip after its link is up.
    const isUnsampled = (peer: string) =>
      peer !== node && this.links.isLive(peer) && this.clockMonitor.aheadMs(peer) === undefined;
    await this.#parts.clocks.untilCompared(
      () => this.rebuild !== undefined || this.ring.current.nodes.some(isUnsampled),
    );
  }

  /** Starts accepting client requests. */
  open(): void {
    if (this.#isStopped) return;
    this.coordinator.accept(true);
    this.#markHourly();
  }

  /** An error message if clock skew prevents a pending rebuild. */
  get rebuildProblem(): string | undefined {
    if (this.rebuild?.status().isOver !== false) return undefined;
    if (this.#parts.clocks.verdict !== 'apart') return undefined;
    const aheadMs = this.clockMonitor.aheadOfOthersMs();
    const distance = `${Math.abs(aheadMs / 1_000).toFixed(1)} s ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
    return `${this.context.node} cannot rebuild its data because its clock is ${distance} the others: correct the clock and restart the node`;
  }

  /** Statistics for the metrics endpoint. */
  async stats(): Promise<EngineStats> {
    const { inFlight, writeBacks } = this.coordinator;
    return {
      requestsInFlight: inFlight,
      watches: this.watches.count,
      writeBacks,
      readRepairs: this.#parts.readRepair.sent,
      takesWrites: this.#space === 'available',
      disk: this.healthMonitor.diskStats,
    };
  }

  /** Publishes this node's request activity in heartbeats and returns that of its peers. */
  exchangeActivity(recent: readonly Activity[]): readonly PeerActivity[] {
    this.#activity = recent;
    return this.context.ring.current.nodes.map((node) => {
      return { node, recent: this.links.linkTo(node)?.heartbeatStats?.activity ?? [] };
    });
  }

  /** Rejects new requests and waits for those in flight. */
  async drain(): Promise<void> {
    this.#isStopped = true;
    void this.locks.stop();
    this.watches.stop();
    this.coordinator.accept(false);
    await this.coordinator.idle();
  }

  /**
   * Stops all components and closes the disk.
   *
   * @param isKilled whether to leave the disk as a crash would.
   */
  async stop(isKilled = false): Promise<void> {
    this.#isStopped = true;
    void this.locks.stop();
    this.watches.stop();
    this.#parts.changes.answerAll();
    this.coordinator.accept(false);
    this.#parts.clocks.stop();
    this.#parts.watchdog.stop();
    this.healthMonitor.stop();
    this.#markTimer?.cancel();
    const schedulersStopped = [...this.#repairSchedulers.values()].map((scheduler) =>
      scheduler.stop(),
    );
    this.links.stop();
    // Releases requests that are waiting for a token to finish bootstrapping.
    this.#parts.replica.setStatus({
      servesReads: false,
      takesWrites: false,
      takesOnlyDeletes: false,
    });
    this.#parts.readRepair.stop();
    await Promise.all([
      this.scrubber.stop(),
      ...schedulersStopped,
      this.streamer.stop(),
      this.#parts.bootstrap.stop(),
      this.ringChanges.stop(),
      this.#parts.baselineRollback.stop(),
      this.rebuild?.stop(),
      this.corruptionRepair.stop(),
      this.antiEntropy.stop(),
      this.loadMeter.stop(),
      this.#parts.paxosRepair.stop(),
      this.tombstoneGc.stop(),
    ]);
    const changeLog = isKilled ? undefined : () => this.#parts.changes.save();
    await this.#disk.close(!isKilled && this.coordinator.isIdle, changeLog);
  }

  #heartbeatStats(): HeartbeatStats {
    return {
      entries: this.storage.entryCount(),
      backlogs: this.context.ring.current.nodes.flatMap(
        (node) => this.backlog.backlogOf(node) ?? [],
      ),
      activity: this.#activity,
      loads: this.loadMeter.packed,
      versionTimeMsMin: this.#parts.clocks.versionTimeMsMin,
      health: this.healthMonitor.report(),
    };
  }

  /** Single-key requests per second on this node and its live peers. */
  #requestRate(): number {
    let rate = peakRequestRate(this.#activity);
    for (const node of this.ring.current.nodes) {
      const link = this.links.linkTo(node);
      if (link?.isLive()) rate += peakRequestRate(link.heartbeatStats?.activity ?? []);
    }
    return rate;
  }

  #onSpace(space: DiskSpace): void {
    const { logger } = this.context;
    this.#space = space;
    if (space === 'available')
      logger.info('disk space is available again: this node accepts writes');
    else
      logger.error(
        `the disk is full: this node serves reads${space === 'reserve-only' ? ' and deletes' : ''} only`,
      );
    this.#updateWritability();
  }

  /** A slow replica keeps accepting writes, because a quorum may need it. */
  #updateWritability(): void {
    const { problem } = this.#parts.watchdog;
    const isDurable = problem === undefined || problem === 'slow';
    const takesWrites = isDurable && this.#space === 'available';
    const takesOnlyDeletes = isDurable && this.#space === 'reserve-only';
    this.#parts.replica.setStatus({ takesWrites, takesOnlyDeletes });
    if (takesWrites) this.#wakeRepairSchedulers();
  }

  /** Updates the clock monitor, and starts a repair scheduler for each new ring member. */
  #onRingMembers(nodes: readonly string[]): void {
    if (this.#isStopped) return;
    this.clockMonitor.followRing(nodes, this.ring.current.preferenceList(0).length);
    for (const target of nodes) {
      if (this.#repairSchedulers.has(target)) continue;
      const { replicas } = this.#parts;
      const scheduler = new RepairScheduler(
        { ...this.context, backlog: this.backlog, replicas },
        target,
      );
      this.#repairSchedulers.set(target, scheduler);
      scheduler.start();
    }
  }

  /** Called when a replica may have become able to accept repairs. */
  #wakeRepairSchedulers(): void {
    for (const scheduler of this.#repairSchedulers.values()) scheduler.wake();
  }

  #onDeparting(): void {
    void this.drain();
    this.#options.onDeparting?.();
  }

  #onOutdated(): void {
    this.#parts.replica.setStatus({ servesReads: false });
    if (this.#isOutdated) return;
    this.#isOutdated = true;
    const { node, logger } = this.context;
    const message = `the data of ${node} is an older copy: its peers have purged tombstones that it never received, so deleted keys could return; start it with --rebuild`;
    logger.error(message);
    this.#options.onOutdated?.(message);
  }

  /** Peers detect a stale copy of the disk by its missing marks; see data-history.ts. */
  #markHourly(): void {
    this.#disk.ownData.mark(this.context.random.uint64());
    this.#markTimer = this.context.clock.schedule(markEveryMs, () => this.#markHourly());
  }
}
