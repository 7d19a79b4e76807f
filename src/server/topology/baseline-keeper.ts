import { QuorateError } from '../../base/quorate-error.ts';
import type { RingKeeper } from '../../model/ring.ts';
import { readClock } from '../../runtime/clock.ts';
import { RepeatedWarnings } from '../../runtime/repeated-warnings.ts';
import type { LinkSet } from '../peers/link-set.ts';
import { askReplica } from '../protocol/ask-replica.ts';
import type { ClockMonitor } from '../protocol/clock-monitor.ts';
import type { HybridClock } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { ReplicaDirectory } from '../protocol/ports.ts';
import { withBaseline } from '../ring/ring-change.ts';
import type { RingChanges } from './ring-changes.ts';

interface BaselineContext extends NodeContext {
  readonly ring: RingKeeper;
  readonly replicas: ReplicaDirectory;
  readonly clockMonitor: ClockMonitor;
  readonly hybridClock: HybridClock;
}

/**
 * Maintains the ring's version baseline (see `version-baseline.ts`). Coordinators must agree on the
 * baseline, so it is removed as soon as a node without the capability appears.
 */
export class BaselineKeeper {
  readonly #context: BaselineContext;
  readonly #links: LinkSet;
  readonly #ringChanges: RingChanges;
  readonly #warnings: RepeatedWarnings;
  #advancing: Promise<void> | undefined;
  #removing: Promise<void> | undefined;

  constructor(context: BaselineContext, links: LinkSet, ringChanges: RingChanges) {
    this.#context = context;
    this.#links = links;
    this.#ringChanges = ringChanges;
    this.#warnings = new RepeatedWarnings(context);
  }

  start(): void {
    this.#context.ring.onChange(() => this.#follow());
    this.#links.onLive(() => this.#follow());
    this.#follow();
  }

  async stop(): Promise<void> {
    await this.#removing;
  }

  /**
   * Sets the baseline to the current clock, unless it is already later than `restoredClock`.
   *
   * @throws QuorateError CLOCK_SKEW or NOT_ENOUGH_REPLICAS.
   */
  async advancePast(restoredClock: bigint): Promise<void> {
    while (this.#advancing !== undefined) await this.#advancing;
    if (this.#context.ring.current.versionBaseline > restoredClock) return;
    if (this.#hasOlderPeer()) {
      this.#warnings.warn(reuseWarning, {});
      return;
    }
    this.#advancing = this.#advance(restoredClock).finally(() => {
      this.#advancing = undefined;
    });
    await this.#advancing;
  }

  async #advance(restoredClock: bigint): Promise<void> {
    const { ring, replicas } = this.#context;
    await this.#ringChanges.decide((current) =>
      current.versionBaseline > restoredClock
        ? undefined
        : withBaseline(current, this.#trustedClock()),
    );
    // A link delivers the new ring before any request, so a response proves that the peer has it.
    const live = ring.current.nodes.filter((node) => replicas.servesReads(node));
    await Promise.all(
      live.map((node) => askReplica(this.#context, node, { operation: 'query-clock' })),
    );
  }

  #trustedClock(): bigint {
    const { clock, clockMonitor, hybridClock, node } = this.#context;
    const isSkewed = clockMonitor.verdict(readClock(clock)) === 'apart';
    const now = isSkewed ? undefined : hybridClock.next(clock.realtimeMs());
    if (now !== undefined) return now;
    const message = `the clock of ${node} is skewed: correct it before restoring data`;
    throw new QuorateError('CLOCK_SKEW', { mayHaveApplied: false }, message);
  }

  #follow(): void {
    const { clock, hybridClock, logger, ring } = this.#context;
    const { versionBaseline } = ring.current;
    if (versionBaseline === 0n) return;
    hybridClock.observe(versionBaseline, clock.realtimeMs());
    if (!this.#hasOlderPeer()) return;
    this.#warnings.warn(reuseWarning, {});
    // A failure means that no majority is connected; the next link that comes up retries.
    this.#removing ??= this.#ringChanges
      .decide((current) => (current.versionBaseline === 0n ? undefined : withBaseline(current, 0n)))
      .catch((error: unknown) => {
        logger.warn('removing the version baseline failed', { reason: String(error) });
      })
      .finally(() => {
        this.#removing = undefined;
      });
  }

  #hasOlderPeer(): boolean {
    const { capabilities } = this.#links;
    return this.#context.ring.current.nodes.some(
      (node) =>
        capabilities.versionOf(node) !== undefined &&
        !capabilities.supports(node, 'version-baseline'),
    );
  }
}

const reuseWarning =
  'a node runs an older release, so versions and fencing tokens issued after the restored backup may be issued again';
