import type { ScanProgress } from './scan-progress.ts';

/** The backlog counts as growing once it exceeds its level at the start of the series by this factor. */
const growthFactorMin = 1.1;

/**
 * Detects a backlog of dead records that grows from one slow scan to the next. Writes that are only a
 * little faster than GC add too few records during any one scan to show there.
 *
 * A scan can fall before or after a round, so the counts alternate. They are compared in pairs.
 */
export class BacklogTrend {
  /** The dead records of each slow scan since the backlog last stopped growing. */
  #counts: readonly number[] = [];

  /** Records a completed scan. */
  add({ dead, isSlow }: Pick<ScanProgress, 'dead' | 'isSlow'>): void {
    if (!isSlow) {
      // A scan with nothing to remove is quick, however large the backlog is.
      if (dead < Math.min(...this.#counts)) this.#counts = [];
      return;
    }
    const counts = [...this.#counts, dead];
    const hasNewPeak = Math.max(...counts.slice(-2)) > Math.max(...counts.slice(0, -2));
    this.#counts = hasNewPeak ? counts : counts.slice(-2);
  }

  get isGrowing(): boolean {
    const counts = this.#counts;
    return (
      counts.length > 2 && Math.max(...counts) > growthFactorMin * Math.max(...counts.slice(0, 2))
    );
  }
}
