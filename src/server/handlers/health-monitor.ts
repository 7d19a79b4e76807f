import { QuorateError, type QuorateErrorCode } from '../../base/quorate-error.ts';
import { type ConsistencyLevel, isLinearizable } from '../../model/consistency-level.ts';
import { type NodeHealth, type RequestKind, requestKinds } from '../../model/node-health.ts';
import type { Ring } from '../../model/ring.ts';
import { readClock, type Timer } from '../../runtime/clock.ts';
import { quorumsOf } from '../coordinator/plan/replica-plan.ts';
import type { LinkSet } from '../peers/link-set.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { DiskStats } from '../protocol/disk-stats.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { isMet, type Quorum } from '../protocol/quorum-tally.ts';
import { canStore } from '../protocol/replica-messages.ts';
import { lowDiskWarning } from '../status/low-disk-warning.ts';
import { RecentFailures } from '../status/recent-failures.ts';

interface HealthContext extends NodeContext {
  readonly clocks: { readonly monitor: ClockMonitor; readonly versionLeadMs: number };
  readonly disk: { measure(): Promise<DiskStats | undefined> };
  readonly links: Pick<LinkSet, 'isLive' | 'linkTo' | 'replicaStatusOf'>;
}

const checkEveryMs = 1_000;
const measureEveryMs = 5_000;
const warnedLeadMsMin = 60_000;
const readKinds: readonly RequestKind[] = ['get', 'list', 'watch'];

/**
 * Determines which kinds of requests fail through this node. It predicts failures from the state
 * of replicas and clocks, so that an idle node reports them too, and adds the errors that clients
 * actually received, so that an unforeseen cause cannot hide.
 */
export class HealthMonitor {
  readonly #context: HealthContext;
  readonly #startedAtMs: number;
  readonly #failures = new RecentFailures();
  readonly #lastLiveMs = new Map<string, number>();
  readonly #quorums = new WeakMap<Ring, Map<ConsistencyLevel, readonly Quorum[]>>();
  #conditions = '';
  #disk: NodeHealth['disk'];
  #measureAtMs = 0;
  #timer: Timer | undefined;

  constructor(context: HealthContext) {
    this.#context = context;
    this.#startedAtMs = context.clock.monotonicMs();
  }

  start(): void {
    const { clock, clocks, links, ring } = this.#context;
    const now = readClock(clock);
    const live = ring.current.nodes.filter((node) => links.isLive(node));
    for (const node of live) this.#lastLiveMs.set(node, now.monotonicMs);
    // Errors from before a node failed or recovered do not describe the present.
    const conditions = `${live} ${clocks.monitor.isTrusted(now)} ${clocks.versionLeadMs > 0}`;
    if (conditions !== this.#conditions) this.#failures.clear();
    this.#conditions = conditions;
    if (now.monotonicMs >= this.#measureAtMs) void this.#measureDisk();
    this.#timer = clock.schedule(checkEveryMs, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Records an error that a client received. */
  noteFailure(kind: RequestKind, code: QuorateErrorCode): void {
    const now = readClock(this.#context.clock);
    const isPredicted = code === 'CLOCK_SKEW' && !this.#context.clocks.monitor.isTrusted(now);
    if (!isPredicted) this.#failures.add(kind, code, now.monotonicMs);
  }

  /** Why some requests at a level cannot succeed through this node; `undefined` if all can. */
  unavailability(level: ConsistencyLevel): QuorateError | undefined {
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
    for (const kind of requestKinds) {
      const code = predict(kind) ?? this.#failures.codeOf(kind, nowMs);
      if (code !== undefined) failing.push({ kind, code });
    }
    return {
      failing,
      uptimeMs: Math.round(nowMs - this.#startedAtMs),
      versionLeadMs: Math.round(this.#context.clocks.versionLeadMs),
      disk: this.#disk,
    };
  }

  /** The health of any node; `undefined` if it is unreachable or has not reported any. */
  healthOf(name: string): NodeHealth | undefined {
    const { node, links } = this.#context;
    if (name === node) return this.report();
    return links.isLive(name) ? links.linkTo(name)?.news?.health : undefined;
  }

  /** How long a node has been unreachable; `undefined` if it is up or was never seen. */
  downForMs(node: string): number | undefined {
    const lastMs = this.#lastLiveMs.get(node);
    if (lastMs === undefined || this.#context.links.isLive(node)) return undefined;
    return Math.round(this.#context.clock.monotonicMs() - lastMs);
  }

  warnings(): readonly string[] {
    const { clocks, ring } = this.#context;
    const { versionLeadMs } = clocks;
    const lowDisks = ring.current.nodes.flatMap(
      (node) => lowDiskWarning(node, this.healthOf(node)?.disk) ?? [],
    );
    if (versionLeadMs < warnedLeadMsMin) return lowDisks;
    return [
      ...lowDisks,
      `clocks were set back: write times are ${Math.round(versionLeadMs / 60_000)} min ahead and converge gradually; earlier TTLs and tombstone GC are delayed`,
    ];
  }

  #predictor(level: ConsistencyLevel): (kind: RequestKind) => QuorateErrorCode | undefined {
    const { clock, clocks, links } = this.#context;
    const quorums = this.#quorumsAt(level);
    if (!isMet(quorums, () => true)) return () => 'LEVEL_UNREACHABLE';
    if (!isMet(quorums, (node) => links.replicaStatusOf(node).servesReads)) {
      return () => 'NOT_ENOUGH_REPLICAS';
    }
    const hasSpace = isMet(quorums, (node) => links.replicaStatusOf(node).takesWrites);
    const mayDelete = isMet(quorums, (node) => canStore(links.replicaStatusOf(node), true));
    const now = readClock(clock);
    const verdict = clocks.monitor.verdict(now);
    const isTrusted = clocks.monitor.isTrusted(now);
    const mayWrite =
      (isLinearizable(level) ? verdict !== 'apart' : verdict === 'agrees') &&
      !clocks.monitor.isAheadOfAll();
    return (kind) => {
      if (readKinds.includes(kind)) return undefined;
      if (!mayWrite || (kind === 'ttl' && !isTrusted)) return 'CLOCK_SKEW';
      return (kind === 'delete' ? mayDelete : hasSpace) ? undefined : 'DISK_FULL';
    };
  }

  /** The quorums of all token ranges, cached because every heartbeat needs them. */
  #quorumsAt(level: ConsistencyLevel): readonly Quorum[] {
    const ring = this.#context.ring.current;
    const byLevel = this.#quorums.get(ring) ?? new Map<ConsistencyLevel, readonly Quorum[]>();
    const quorums =
      byLevel.get(level) ?? ring.heldRanges().flatMap(({ first }) => quorumsOf(ring, first, level));
    this.#quorums.set(ring, byLevel.set(level, quorums));
    return quorums;
  }

  async #measureDisk(): Promise<void> {
    this.#measureAtMs = Number.POSITIVE_INFINITY;
    const use = await this.#context.disk.measure().catch(() => undefined);
    const { logger, node } = this.#context;
    const warning = lowDiskWarning(node, use);
    if (warning !== undefined && !lowDiskWarning(node, this.#disk)) logger.warn(warning);
    this.#disk = use && {
      dataBytes: use.dataBytes,
      freeBytes: use.freeBytes,
      sizeBytes: use.sizeBytes,
    };
    this.#measureAtMs = this.#context.clock.monotonicMs() + measureEveryMs;
  }
}
