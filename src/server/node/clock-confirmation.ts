/**
 * Carries the peers' confirmation of the wall clock across a restart of the process, so that a node
 * that starts alone can serve writes at ONE.
 *
 * The row holds the boot ID, and the machine's uptime and wall time at the confirmation. If both
 * times have advanced equally on the same boot, the clock has not stepped since.
 */
import type { ClockReading } from '../../model/clock-reading.ts';
import { type Clock, readClock } from '../../runtime/clock.ts';
import { type ClockMonitor, isStepBetween } from '../protocol/clock-monitor.ts';
import type { OptionalRow } from '../storage/state/text-row.ts';

/** A clock without NTP that drifts by 50 ppm stays within the skew limit for this long. */
const validityMs = 60 * 60 * 1_000;
const saveEveryMs = 60_000;

export class ClockConfirmation {
  readonly #clock: Clock;
  readonly #monitor: ClockMonitor;
  readonly #row: OptionalRow;
  /** When the saved confirmation was made. Its monotonic time may precede the start of this process. */
  #saved: ClockReading | undefined;
  #isWriting = false;

  /** Passes a usable confirmation from the previous run to the monitor. */
  constructor(clock: Clock, monitor: ClockMonitor, row: OptionalRow) {
    this.#clock = clock;
    this.#monitor = monitor;
    this.#row = row;
    const [bootId, uptimeMs, realtimeMs] = row.read() ?? [];
    const uptime = clock.uptime?.();
    if (uptime === undefined || uptime.bootId !== bootId) return;
    const now = readClock(clock);
    const monotonicMs = now.monotonicMs - (uptime.ms - Number(uptimeMs));
    this.#saved = { monotonicMs, realtimeMs: Number(realtimeMs) };
    if (!isStepBetween(this.#saved, now)) monitor.trustAloneUntil(monotonicMs + validityMs);
  }

  /** Renews or erases the saved confirmation. Call it regularly. */
  update(): void {
    if (this.#isWriting) return;
    const now = readClock(this.#clock);
    const saved = this.#saved;
    if (!this.#monitor.isConfirmedByLivePeer(now)) {
      if (saved !== undefined && this.#monitor.isDisputed(now)) void this.#write(undefined);
      return;
    }
    const isRecent = saved !== undefined && now.monotonicMs < saved.monotonicMs + saveEveryMs;
    if (isRecent && !isStepBetween(saved, now)) return;
    const uptime = this.#clock.uptime?.();
    if (uptime !== undefined) void this.#write(now, [uptime.bootId, uptime.ms, now.realtimeMs]);
  }

  async #write(at: ClockReading | undefined, fields?: readonly (string | number)[]): Promise<void> {
    this.#isWriting = true;
    if (await this.#row.write(fields)) this.#saved = at;
    this.#isWriting = false;
  }
}
