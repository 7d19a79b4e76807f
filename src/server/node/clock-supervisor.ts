/**
 * Keeps writes available after wall clocks are set back. Existing versions, ballots and GC
 * thresholds then lie in the future, and waiting for them would block writes for the length of the
 * step.
 *
 * The version clock is the time from which new versions and ballots are made, normally the wall clock.
 * Once the peers confirm the new wall time, the version clock continues from the highest version,
 * ballot or GC threshold on monotonic time, slightly slowed, until the wall clock catches up.
 * Heartbeats spread the highest version clock to all nodes. It needs no storage of its own, because a
 * restarted node derives it again. TTLs and garbage collection always use the wall clock.
 *
 * Invariant: recovery lowers no version, ballot or GC threshold. See docs/adr/0025-clock-steps.md.
 */

import { clockToMs, laterClock } from '../../model/version.ts';
import { readClock, sleep, type Timer } from '../../runtime/clock.ts';
import { ClockMonitor, type ClockVerdict } from '../protocol/clock-monitor.ts';
import { clockDriftMsMax, HybridClock } from '../protocol/hybrid-clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { ClockConfirmation } from './clock-confirmation.ts';
import type { Disk } from './disk.ts';

const checkEveryMs = 500;
const comparisonWaitMsMax = 2_000;
const comparisonPollMs = 20;
/** Persisted bounds on versions and ballots normally lead by up to a second. Such a lead is waited out. */
const versionLeadMsMin = 1_500;
/** A larger lead comes from corruption rather than from a clock, and could overflow versions. */
const versionLeadMsMax = 100 * 365 * 24 * 60 * 60 * 1_000;
/** Speed of the version clock while it is ahead: an hour's lead is gone after 20 hours. */
const versionClockRate = 0.95;

/** Owns a node's clocks, logs changes in their state, and recovers from a backward correction. */
export class ClockSupervisor {
  readonly monitor: ClockMonitor;
  readonly hybridClock: HybridClock;
  readonly #context: NodeContext;
  readonly #disk: Disk;
  readonly #confirmation: ClockConfirmation;
  /** Covers the records of earlier runs. */
  readonly #storedClock: bigint;
  #versionBaseMs = Number.NEGATIVE_INFINITY;
  #reported = { verdict: 'uncompared', isAlarming: false };
  #timer: Timer | undefined;

  constructor(context: NodeContext, disk: Disk) {
    const { clock, ring } = context;
    this.#context = context;
    this.#disk = disk;
    this.#storedClock = disk.storage.newestClock() ?? 0n;
    this.hybridClock = new HybridClock(disk.clockCeiling, () => this.versionTimeMsMin);
    // A put below the baseline could fall between a version and its conditional successor.
    this.hybridClock.raiseTo(ring.current.versionBaseline);
    disk.ring.onChange(({ versionBaseline }) => this.hybridClock.raiseTo(versionBaseline));
    this.monitor = new ClockMonitor(readClock(clock), ring.current.nodes.length - 1);
    this.#confirmation = new ClockConfirmation(clock, this.monitor, disk.clockConfirmation);
  }

  start(onVerdict?: (verdict: ClockVerdict) => void): void {
    this.#recoverVersionClock();
    this.#confirmation.update();
    this.#report(onVerdict);
    this.#timer = this.#context.clock.schedule(checkEveryMs, () => this.start(onVerdict));
  }

  stop(): void {
    this.#timer?.cancel();
  }

  get verdict(): ClockVerdict {
    return this.monitor.verdict(readClock(this.#context.clock));
  }

  /** Lower bound of the version clock; 0 unless clocks were set back. */
  get versionTimeMsMin(): number {
    if (this.#versionBaseMs === Number.NEGATIVE_INFINITY) return 0;
    return Math.floor(this.#versionBaseMs + this.#context.clock.monotonicMs() * versionClockRate);
  }

  /** How far the version clock is ahead of the wall clock. */
  get versionLeadMs(): number {
    return Math.max(0, this.versionTimeMsMin - this.#context.clock.realtimeMs());
  }

  /** Moves the version clock forward to `timeMs`, if it is behind. */
  advanceVersionClock(timeMs: number): void {
    const { clock, logger } = this.#context;
    const stepMs = timeMs - this.hybridClock.timeAt(clock.realtimeMs());
    if (stepMs <= 0 || timeMs - clock.realtimeMs() > versionLeadMsMax) return;
    this.#versionBaseMs = timeMs - clock.monotonicMs() * versionClockRate;
    if (stepMs <= versionLeadMsMin) return;
    logger.warn('clocks were set back; new versions stay ahead of the wall clock', {
      leadMs: Math.round(this.versionLeadMs),
    });
  }

  /** Waits, at most for the drift limit, until the wall clock passes the previous run's versions. */
  untilPastPreviousRun(): Promise<void> {
    const { clock } = this.#context;
    const { clockCeiling } = this.#disk;
    if (clockCeiling === undefined) return sleep(clock, clockDriftMsMax);
    const aheadMs = clockToMs(clockCeiling) + 1 - clock.realtimeMs();
    return sleep(clock, Math.max(0, Math.min(clockDriftMsMax, aheadMs)));
  }

  /** Waits a bounded time for the first verdict, while one is imminent or `isWorthWaiting` holds. */
  async untilCompared(isWorthWaiting: () => boolean): Promise<void> {
    const { clock } = this.#context;
    const untilMs = clock.monotonicMs() + comparisonWaitMsMax;
    const mayChange = () => this.monitor.isUnopposed(readClock(clock)) || isWorthWaiting();
    while (this.verdict === 'uncompared' && mayChange() && clock.monotonicMs() < untilMs) {
      await sleep(clock, comparisonPollMs);
    }
  }

  #recoverVersionClock(): void {
    const { clock } = this.#context;
    const { gcThresholds, promises } = this.#disk;
    const now = readClock(clock);
    if (!this.monitor.isConfirmedByQuorum(now)) return;
    const clocks = [
      this.#storedClock,
      this.hybridClock.last,
      promises.bound,
      gcThresholds.newest.highest,
    ];
    const highestMs = clockToMs(clocks.reduce(laterClock)) + 1;
    if (highestMs - this.hybridClock.timeAt(now.realtimeMs) <= versionLeadMsMin) return;
    this.advanceVersionClock(highestMs);
  }

  #report(onVerdict: ((verdict: ClockVerdict) => void) | undefined): void {
    const { logger } = this.#context;
    const { verdict } = this;
    const isAlarming = this.monitor.isAlarming();
    const before = this.#reported;
    this.#reported = { verdict, isAlarming };
    if (verdict !== before.verdict) {
      logger[verdict === 'apart' ? 'error' : 'info']('clock skew status changed', { verdict });
      onVerdict?.(verdict);
    }
    if (isAlarming && !before.isAlarming) {
      logger.warn('clock skew with the only peer exceeds the limit; check NTP on both nodes');
    }
  }
}
