import { timeoutMsDefault } from '../../../base/limits.ts';
import { QuorateError, type QuorateErrorCode } from '../../../base/quorate-error.ts';
import { type ConsistencyLevel, isLinearizable } from '../../../model/consistency-level.ts';
import {
  describeStorageProblem,
  type NodeHealth,
  type RequestKind,
  requestKinds,
  type StorageProblem,
} from '../../../model/node-health.ts';
import type { Ring, RingKeeper } from '../../../model/ring.ts';
import { readClock, type Timer } from '../../../runtime/clock.ts';
import { RepeatedWarnings } from '../../../runtime/repeated-warnings.ts';
import { type Access, quorumsOf } from '../../coordinator/plan/replica-plan.ts';
import type { LinkSet } from '../../peers/link-set.ts';
import type { ClockMonitor } from '../../protocol/clock-monitor.ts';
import type { DiskStats } from '../../protocol/disk-stats.ts';
import type { NodeContext } from '../../protocol/node-context.ts';
import type { StorageHealth } from '../../protocol/ports.ts';
import { isMet, type Quorum } from '../../protocol/quorum-tally.ts';
import { canStore } from '../../protocol/replica-messages.ts';
import { lowDiskWarning } from '../disk-space.ts';
import { RecentDelays } from '../recent-delays.ts';
import { RecentFailures } from '../recent-failures.ts';
import { type OverloadCause, RecentRefusals } from '../recent-refusals.ts';
import { type Warning, warningsOf } from '../warning.ts';

interface HealthContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly clocks: { readonly monitor: ClockMonitor; readonly versionLeadMs: number };
  readonly disk: {
    measure(): Promise<DiskStats | undefined>;
    readonly diskQueue: { readonly isOverloaded: boolean; readonly isLagging: boolean };
  };
  readonly storage: { readonly proposals: { readonly doubtedCount: number } };
  readonly watchdog: { readonly problem: StorageProblem | undefined };
  readonly gcHealth: () => Pick<NodeHealth, 'gcOverdueMs' | 'gcProblem'>;
  readonly links: Pick<LinkSet, 'isLive' | 'linkTo' | 'replicaStatusOf'>;
}

const checkEveryMs = 1_000;
const measureEveryMs = 5_000;
/** A new node enters the ring before it accepts connections. After this long, it counts as down. */
const joinMsMax = 10_000;
const warnedLeadMsMin = 60_000;
/** Paxos repair resolves fewer keys than this before the next heartbeat, unless the disk is full. */
const reportedDoubtsMin = 64;
/** A conditional write takes up to three round trips, so a longer one leaves it no time to spare. */
const roundTripMsMax = timeoutMsDefault / 4;
const readKinds: readonly RequestKind[] = ['get', 'list', 'watch'];
const conditionalKinds: readonly RequestKind[] = ['cas', 'increment'];

/**
 * Determines which kinds of requests fail through this node. It predicts failures from the state
 * of replicas and clocks, so that an idle node reports them too, and adds the errors that clients
 * actually received, so that an unforeseen cause cannot hide.
 */
export class HealthMonitor implements StorageHealth {
  readonly #context: HealthContext;
  readonly #startedAtMs: number;
  readonly #failures = new RecentFailures();
  readonly #refusals = new RecentRefusals();
  readonly #delays = new RecentDelays();
  #checkDueMs: number | undefined;
  readonly #lastLiveMs = new Map<string, number>();
  /** When each node entered the ring, for the nodes that this one has not reached since. */
  readonly #addedMs = new Map<string, number>();
  readonly #quorums = new WeakMap<Ring, Map<ConsistencyLevel, RingQuorums>>();
  /** The state of nodes, disks and clocks at the last tick, as text that is only compared. */
  #conditions = '';
  #diskStats: DiskStats | undefined;
  readonly #warnings: RepeatedWarnings;
  #isRefusing = false;
  readonly #refusalListeners: (() => void)[] = [];
  #measureAtMs = 0;
  #timer: Timer | undefined;

  constructor(context: HealthContext) {
    this.#context = context;
    this.#warnings = new RepeatedWarnings(context);
    this.#startedAtMs = context.clock.monotonicMs();
    context.ring.onChange((ring, before) => {
      for (const node of ring.nodes)
        if (!before.nodes.includes(node)) this.#addedMs.set(node, context.clock.monotonicMs());
    });
  }

  start(): void {
    this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Runs every second: samples event loop delay, liveness and storage, and notifies listeners. */
  #tick(): void {
    const { clock, clocks, links, ring } = this.#context;
    const now = readClock(clock);
    this.#delays.addTick(now.monotonicMs - (this.#checkDueMs ?? now.monotonicMs));
    this.#checkDueMs = now.monotonicMs + checkEveryMs;
    const live = ring.current.nodes.filter((node) => links.isLive(node));
    for (const node of live) {
      this.#lastLiveMs.set(node, now.monotonicMs);
      this.#addedMs.delete(node);
    }
    // Errors from before a node failed or recovered do not describe the present.
    const storage = live.map((node) => this.storageProblemOf(node));
    const conditions = `${live} ${storage} ${clocks.monitor.isTrusted(now)} ${clocks.versionLeadMs > 0}`;
    if (conditions !== this.#conditions) this.#failures.clear();
    this.#conditions = conditions;
    if (this.#isRefusing !== (this.writeRefusal() !== undefined)) {
      this.#isRefusing = !this.#isRefusing;
      for (const listener of this.#refusalListeners) listener();
    }
    if (now.monotonicMs >= this.#measureAtMs) void this.#measureDisk();
    this.#timer = clock.schedule(checkEveryMs, () => this.#tick());
  }

  /** The latest measurement; `undefined` for in-memory storage. */
  get diskStats(): DiskStats | undefined {
    return this.#diskStats;
  }

  /**
   * The error with which this node refuses client writes because of its own storage; `undefined` if it
   * accepts them. A slow node refuses only if another node can take them, since all disks may be slow.
   */
  writeRefusal(): QuorateError | undefined {
    const { links, node, ring, watchdog } = this.#context;
    const { problem } = watchdog;
    if (problem === undefined) return undefined;
    const isHealthy = (peer: string) => links.isLive(peer) && !this.storageProblemOf(peer);
    if (problem === 'slow' && !ring.current.nodes.some(isHealthy)) return undefined;
    const message = `${describeStorageProblem(node, problem)}: send writes to another node, if any, and see quorate status`;
    return new QuorateError('NODE_NOT_READY', { node, mayHaveApplied: false }, message);
  }

  /** Calls back within a second after {@link writeRefusal} has changed. */
  onRefusalChange(listener: () => void): void {
    this.#refusalListeners.push(listener);
  }

  storageProblemOf(name: string): string | undefined {
    const { node, watchdog } = this.#context;
    return name === node ? watchdog.problem : this.healthOf(name)?.storageProblem;
  }

  /** Records an error that a client received. */
  noteFailure(kind: RequestKind, code: QuorateErrorCode): void {
    const now = readClock(this.#context.clock);
    const isPredicted = code === 'CLOCK_SKEW' && !this.#context.clocks.monitor.isTrusted(now);
    if (!isPredicted) this.#failures.add(kind, code, now.monotonicMs);
  }

  /** Records calls that the API server refused before they reached a handler. */
  noteOverload(cause: OverloadCause, count = 1): void {
    this.#refusals.add(cause, count, this.#context.clock.monotonicMs());
  }

  /** Why some requests at a level cannot succeed through this node; `undefined` if all can. */
  unavailability(level: ConsistencyLevel): QuorateError | undefined {
    const refusal = this.writeRefusal();
    if (refusal !== undefined) return refusal;
    const predict = this.#predictor(level);
    const kinds = requestKinds.filter((kind) => predict(kind) !== undefined);
    const code = kinds[0] && predict(kinds[0]);
    return code && new QuorateError(code, {}, `Unavailable at ${level}: ${kinds.join(', ')}`);
  }

  /** This node's health. Predictions apply to QUORUM. */
  report(): NodeHealth {
    const nowMs = this.#context.clock.monotonicMs();
    const predict = this.#predictor('QUORUM');
    const failing: NodeHealth['failing'] = [];
    const stats = this.#diskStats;
    const { problem } = this.#context.watchdog;
    // A key is in doubt if it has an unresolved Paxos proposal that readers may have seen, as after a
    // crash. This replica refuses reads of such keys, and other replicas may too.
    const hasDoubts = this.#context.storage.proposals.doubtedCount >= reportedDoubtsMin;
    for (const kind of requestKinds) {
      const doubtCode = hasDoubts && readKinds.includes(kind) ? 'REPLICA_FAILURE' : undefined;
      const code = predict(kind) ?? this.#failures.codeOf(kind, nowMs) ?? doubtCode;
      if (code !== undefined) failing.push({ kind, code });
    }
    if (this.overloadWarnings().length > 0) failing.push({ kind: 'admission', code: 'OVERLOADED' });
    return {
      failing,
      uptimeMs: Math.round(nowMs - this.#startedAtMs),
      versionLeadMs: Math.round(this.#context.clocks.versionLeadMs),
      disk: stats && {
        dataBytes: stats.dataBytes,
        freeBytes: stats.freeBytes,
        sizeBytes: stats.sizeBytes,
        reclaimableBytes: stats.reclaimableBytes,
        ...(stats.isNearQuota && { isNearQuota: true }),
      },
      ...this.#delays.report(),
      ...(problem && { storageProblem: problem }),
      ...this.#context.gcHealth(),
    };
  }

  /** The health of any node; `undefined` if it is unreachable or has not reported any. */
  healthOf(name: string): NodeHealth | undefined {
    const { node, links } = this.#context;
    if (name === node) return this.report();
    return links.isLive(name) ? links.linkTo(name)?.heartbeatStats?.health : undefined;
  }

  /** Whether a node has just been added to the ring, and has not been reached yet. */
  isJoining(node: string): boolean {
    const addedMs = this.#addedMs.get(node);
    return addedMs !== undefined && this.#context.clock.monotonicMs() - addedMs < joinMsMax;
  }

  /** How long a node has been unreachable; `undefined` if it is up or was never seen. */
  downForMs(node: string): number | undefined {
    const lastMs = this.#lastLiveMs.get(node);
    if (lastMs === undefined || this.#context.links.isLive(node)) return undefined;
    return Math.round(this.#context.clock.monotonicMs() - lastMs);
  }

  /** Warnings about this node's refusals, which its peers cannot derive from its health. */
  overloadWarnings(): readonly Warning[] {
    return this.#refusals.warnings(this.#context.node, this.#context.clock.monotonicMs());
  }

  /** Names this node's disk if it falls behind the writes, unless the watchdog already reports it. */
  diskLagWarnings(): readonly Warning[] {
    const { disk, node, watchdog } = this.#context;
    const { isLagging, isOverloaded } = disk.diskQueue;
    if (!(isLagging || isOverloaded) || watchdog.problem !== undefined) return [];
    return warningsOf('disk', [
      `the disk of ${node} cannot keep up with the writes: reduce the write rate, or use a faster disk`,
    ]);
  }

  /** Warnings that follow from the health of all reachable nodes. */
  warnings(): readonly Warning[] {
    const { clocks, ring } = this.#context;
    const { versionLeadMs } = clocks;
    const { nodes } = ring.current;
    const lowDisks = nodes.map((node) => lowDiskWarning(node, this.healthOf(node)?.disk));
    const gcProblems = nodes.flatMap((node) => this.healthOf(node)?.gcProblem ?? []);
    const overdue = [...new Set(gcProblems)].map(
      (problem) =>
        `tombstone GC is overdue, so deleted and expired keys still use space: ${problem}`,
    );
    const lead =
      versionLeadMs >= warnedLeadMsMin &&
      `clocks were set back: write times are ${Math.round(versionLeadMs / 60_000)} min ahead and converge gradually; earlier TTLs and tombstone GC are delayed`;
    return [
      ...warningsOf('disk', lowDisks),
      ...warningsOf('gc', overdue),
      ...warningsOf('clock', [lead]),
    ];
  }

  /**
   * Returns a function that predicts the error for a kind of request; `undefined` means success. One
   * failing token range is enough. Every request needs a quorum that serves reads. A write also needs,
   * in this order: working local storage, a usable clock, a quorum that can store it and, if it is
   * conditional, links that are fast enough.
   */
  #predictor(level: ConsistencyLevel): (kind: RequestKind) => QuorateErrorCode | undefined {
    const { clock, clocks, links } = this.#context;
    const { reads, writes: quorums } = this.#quorumsAt(level);
    if (!isMet(quorums, () => true)) return () => 'LEVEL_UNREACHABLE';
    if (!isMet(reads, (node) => links.replicaStatusOf(node).servesReads)) {
      return () => 'NOT_ENOUGH_REPLICAS';
    }
    const hasSpace = isMet(quorums, (node) => links.replicaStatusOf(node).takesWrites);
    // Deletes may use the disk reserve, so they can succeed where puts cannot.
    const mayDelete = isMet(quorums, (node) => canStore(links.replicaStatusOf(node), true));
    // Distinguishes replicas that are only full from those that are down or have failing disks.
    const hasWorkingDisks = isMet(
      quorums,
      (node) =>
        links.replicaStatusOf(node).takesWrites ||
        (links.isLive(node) && !this.storageProblemOf(node)),
    );
    const isRefusing = this.writeRefusal() !== undefined;
    const now = readClock(clock);
    const verdict = clocks.monitor.verdict(now);
    const isTrusted = clocks.monitor.isTrusted(now);
    // Weak writes are ordered by the clock alone, so they need proof that clocks agree.
    const clockAllowsWrites =
      (isLinearizable(level) ? verdict !== 'apart' : verdict === 'agrees') &&
      !clocks.monitor.isAheadOfAll();
    const isTooSlow = this.#isTooSlow(quorums, now.monotonicMs);
    const predictReplicas = (kind: RequestKind): QuorateErrorCode | undefined => {
      if (!(kind === 'delete' ? mayDelete : hasSpace))
        return hasWorkingDisks ? 'DISK_FULL' : 'NOT_ENOUGH_REPLICAS';
      return isTooSlow && conditionalKinds.includes(kind) ? 'WRITE_TIMEOUT' : undefined;
    };
    return (kind) => {
      if (readKinds.includes(kind)) return undefined;
      if (isRefusing) return 'NODE_NOT_READY';
      if (!clockAllowsWrites || (kind === 'ttl' && !isTrusted)) return 'CLOCK_SKEW';
      return predictReplicas(kind);
    };
  }

  /**
   * Whether conditional writes time out because some quorum needs a slow link. Latency alone proves
   * nothing, since clients may use longer timeouts.
   */
  #isTooSlow(quorums: readonly Quorum[], nowMs: number): boolean {
    const { links, node } = this.#context;
    if (!conditionalKinds.some((kind) => this.#failures.has(kind, 'WRITE_TIMEOUT', nowMs)))
      return false;
    const isNear = (replica: string) =>
      links.replicaStatusOf(replica).servesReads &&
      (replica === node || (links.linkTo(replica)?.roundTripMs ?? Infinity) <= roundTripMsMax);
    return !isMet(quorums, isNear);
  }

  /** The quorums of all token ranges, cached because every heartbeat needs them. */
  #quorumsAt(level: ConsistencyLevel): RingQuorums {
    const ring = this.#context.ring.current;
    const byLevel = this.#quorums.get(ring) ?? new Map<ConsistencyLevel, RingQuorums>();
    const collect = (access: Access) =>
      ring.heldRanges().flatMap(({ first }) => quorumsOf(ring, first, level, access));
    const quorums = byLevel.get(level) ?? { reads: collect('read'), writes: collect('put') };
    this.#quorums.set(ring, byLevel.set(level, quorums));
    return quorums;
  }

  async #measureDisk(): Promise<void> {
    this.#measureAtMs = Number.POSITIVE_INFINITY;
    const { disk, logger, node } = this.#context;
    try {
      const stats = await disk.measure();
      const warning = lowDiskWarning(node, stats);
      if (warning !== undefined && !lowDiskWarning(node, this.#diskStats)) logger.warn(warning);
      this.#diskStats = stats;
      if (stats !== undefined) this.#delays.addCommits(stats.commits.counts);
    } catch (error: unknown) {
      this.#warnings.warn('measuring the disk failed', { reason: String(error) });
    }
    this.#measureAtMs = this.#context.clock.monotonicMs() + measureEveryMs;
  }
}

type RingQuorums = Readonly<Record<'reads' | 'writes', readonly Quorum[]>>;
