import type { ScanProgress } from './scan-progress.ts';

/** The state after one scan. */
interface Sample {
  readonly dead: number;
  readonly entries: number;
}

/** The backlog counts as growing once it exceeds its baseline by this factor. */
const growthFactorMin = 1.1;
/** A backlog grows only through slow scans, so this many quick ones in a row end a report. */
const quickScansMax = 4;

/**
 * Detects a backlog of dead records that grows from one slow scan to the next. Writes that are only a
 * little faster than GC add too few records during any one scan to show there.
 *
 * A scan can fall before or after a round, so the counts alternate. The level is therefore the higher
 * of the last two. The baseline is the lowest level since the last report ended.
 */
export class BacklogTrend {
  isGrowing = false;
  /** The last four slow scans, oldest first. */
  #recent: readonly Sample[] = [];
  #baseline: Sample | undefined;
  #quickScans = 0;

  /** Records a completed scan, and the number of records after it. */
  add({ dead, isSlow }: Pick<ScanProgress, 'dead' | 'isSlow'>, entries: number): void {
    this.#quickScans = isSlow ? 0 : this.#quickScans + 1;
    if (isSlow) return this.#addSlow({ dead, entries });
    // A scan with nothing to remove is quick, however large the backlog is.
    const isCleared = dead < ((this.#baseline ?? this.#recent[0])?.dead ?? 0);
    if (!isCleared && this.#quickScans < quickScansMax) return;
    this.#recent = [];
    this.#baseline = undefined;
    this.isGrowing = false;
  }

  #addSlow(sample: Sample): void {
    const recent = [...this.#recent, sample].slice(-4);
    this.#recent = recent;
    if (recent.length < 2) return;
    const level = highestOf(recent.slice(-2));
    const hasLevelledOff = this.isGrowing && level.dead <= highestOf(recent.slice(0, 2)).dead;
    if (!this.#baseline || hasLevelledOff || level.dead < this.#baseline.dead)
      this.#baseline = level;
    const { dead, entries } = this.#baseline;
    // Keys that expire without new writes also add dead records, but no entries.
    this.isGrowing = level.dead > growthFactorMin * dead && level.entries > entries;
  }
}

function highestOf(samples: readonly Sample[]): Sample {
  return samples.reduce((one, other) => (other.dead > one.dead ? other : one));
}
