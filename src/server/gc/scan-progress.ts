import type { Clock } from '../../runtime/clock.ts';
import type { RecordStore } from '../storage/records/storage.ts';
import { shortLivedAgeMs } from './gc-timing.ts';

interface ScanProgressContext {
  readonly clock: Clock;
  readonly storage: Pick<RecordStore, 'entryCount'>;
  readonly tombstoneAgeMs: number;
}

/** Growth by less than this share of the dead records is ordinary traffic beside a bulk delete. */
const growthShareMin = 0.1;

/**
 * Measures one GC scan. A record is dead if the scan removes it, or if it is short-lived and absent.
 * Other tombstones are kept on purpose, and count as live.
 */
export class ScanProgress {
  /** Monotonic. */
  readonly beganMs: number;
  readonly #context: ScanProgressContext;
  readonly #entriesBefore: number;
  #scanned = 0;
  #dead = 0;
  #deadMs = 0;

  constructor(context: ScanProgressContext) {
    this.#context = context;
    this.beganMs = context.clock.monotonicMs();
    this.#entriesBefore = context.storage.entryCount();
  }

  /** Counts a slice. `elapsedMs` includes its flush and its pause. */
  add(scanned: number, dead: number, elapsedMs: number): void {
    this.#scanned += scanned;
    this.#dead += dead;
    if (dead > 0) this.#deadMs += (elapsedMs * dead) / scanned;
  }

  /** The dead records so far. */
  get dead(): number {
    return this.#dead;
  }

  get isMostlyDead(): boolean {
    return 2 * this.#dead > this.#scanned;
  }

  /** Whether the dead records alone have taken longer to scan than new ones take to become due. */
  get isSlow(): boolean {
    return this.#deadMs >= 2 * shortLivedAgeMs(this.#context.tombstoneAgeMs);
  }

  /** Whether the scan is slow and records still accumulate, so that the next scan will be slower. */
  get isBehind(): boolean {
    if (!this.isSlow) return false;
    const growth = this.#context.storage.entryCount() - this.#entriesBefore;
    return growth > growthShareMin * this.#dead;
  }
}
