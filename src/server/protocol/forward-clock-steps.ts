/**
 * Remembers forward steps of the cluster's wall time, so that they do not shorten leases.
 *
 * A lock holder measures its lease with a monotonic clock, while nodes compare a stored expiry time
 * with their wall clocks. A lease written before a step therefore has to expire later by the size
 * of the step. Steps are kept in memory: a node that was not running during one cannot correct it.
 */

/** Lock holders already allow for this much disagreement between clocks. */
const toleratedStepMs = 500;
/** A peer that has not noticed the step yet may use the old time for this long. */
const detectionMsMax = 2_000;
const retentionMs = 24 * 60 * 60 * 1_000;
const stepsMax = 1_024;

interface Step {
  sizeMs: number;
  /** Wall time at detection, had the step not happened. */
  readonly fromMs: number;
  /** The same instant on the version clock. */
  readonly fromVersionMs: number;
  readonly monotonicMs: number;
}

export class ForwardClockSteps {
  readonly #versionTimeAt: (realtimeMs: number) => number;
  readonly #steps: Step[] = [];
  #baseMs: number | undefined;

  /** @param versionTimeAt see `HybridClock.timeAt`. */
  constructor(versionTimeAt: (realtimeMs: number) => number = (realtimeMs) => realtimeMs) {
    this.#versionTimeAt = versionTimeAt;
  }

  /** Combined size of the remembered steps, which bounds the extension of any lease. */
  get totalMs(): number {
    return this.#sum(() => true);
  }

  /** Records the wall time on which the cluster agrees. */
  observe(agreedMs: number, monotonicMs: number): void {
    const baseMs = agreedMs - monotonicMs;
    const sizeMs = Math.round(baseMs - (this.#baseMs ?? baseMs));
    this.#baseMs = baseMs;
    if (sizeMs > toleratedStepMs) {
      const fromMs = agreedMs - sizeMs;
      this.#steps.push({ sizeMs, fromMs, fromVersionMs: this.#versionTimeAt(fromMs), monotonicMs });
    } else if (sizeMs < -toleratedStepMs) this.#undo(-sizeMs);
    const oldestAgeMs = monotonicMs - (this.#steps[0]?.monotonicMs ?? monotonicMs);
    if (oldestAgeMs > retentionMs || this.#steps.length > stepsMax) this.#steps.shift();
  }

  /** How far the wall clock has stepped forward since it showed `realtimeMs`. */
  sinceMs(realtimeMs: number): number {
    return this.#sum(({ fromMs }) => realtimeMs < fromMs + toleratedStepMs);
  }

  /** How long a lease outlives its stored expiry time. `writtenAtMs` is on the version clock. */
  extensionMs(writtenAtMs: number, expireTimeMs: number): number {
    return this.#sum(({ sizeMs, fromMs, fromVersionMs }) => {
      // A retry or an increment can carry an expiry time from before the step into a later write.
      // A write from within the gap does not count: this host was suspended while the others ran.
      const gapEndMs = fromMs + sizeMs - detectionMsMax;
      const wasSkipped = expireTimeMs < gapEndMs && writtenAtMs >= gapEndMs;
      return wasSkipped || writtenAtMs < fromVersionMs + detectionMsMax;
    });
  }

  /** A backward step cancels the most recent forward steps. */
  #undo(sizeMs: number): void {
    let leftMs = sizeMs;
    for (const step of this.#steps.toReversed()) {
      const undoneMs = Math.min(step.sizeMs, leftMs);
      step.sizeMs -= undoneMs;
      leftMs -= undoneMs;
    }
  }

  #sum(applies: (step: Step) => boolean): number {
    return this.#steps.reduce((total, step) => total + (applies(step) ? step.sizeMs : 0), 0);
  }
}
