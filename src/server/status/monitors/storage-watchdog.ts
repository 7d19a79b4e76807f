import { describeStorageProblem, type StorageProblem } from '../../../model/node-health.ts';
import type { Timer } from '../../../runtime/clock.ts';
import { RepeatedWarnings } from '../../../runtime/repeated-warnings.ts';
import type { NodeContext } from '../../protocol/node-context.ts';

type WatchdogContext = Pick<NodeContext, 'clock' | 'logger' | 'node'>;
/** In-memory storage has no `check`. */
type CheckedDisk = { readonly check?: () => Promise<string | undefined> };

const checkEveryMs = 2_000;
const tickMs = 500;
/** A check that lasts this many ticks is slow. */
const slowTicks = 2;
/** Slow checks become a problem once they have lasted this many ticks without a fast one. */
const problemTicks = 10;
/** Other errors, such as too many open files, say nothing about the disk. */
const problemsByErrno: ReadonlyMap<unknown, StorageProblem> = new Map([
  ['EROFS', 'read-only'],
  ['EIO', 'failing'],
]);

interface Inspection {
  readonly replaced?: string | undefined;
  readonly error?: NodeJS.ErrnoException;
}

/**
 * Detects storage that hangs, was replaced or rejects writes, also on an idle node, by checking it every 2 s.
 *
 * A check writes to the disk, and returns the name of any data file that was deleted or replaced. Storage
 * is `stalled` while one check has run for 5 s, and `slow` once consecutive checks of at least 1 s add up
 * to 5 s. It is `read-only` or `failing` after two consecutive disk errors. A fast, successful check
 * clears the problem.
 *
 * Durations are counted in timer ticks instead of elapsed time, so that a paused process does not
 * blame its disk.
 */
export class StorageWatchdog {
  readonly #context: WatchdogContext;
  readonly #disk: CheckedDisk;
  readonly #warnings: RepeatedWarnings;
  readonly #listeners: (() => void)[] = [];
  #problem: StorageProblem | undefined;
  /** The duration of the running check, and of the slow ones before it. */
  #ticks = 0;
  #earlierTicks = 0;
  #timer: Timer | undefined;
  /** The problem that the error of the previous check indicated. */
  #suspected: StorageProblem | undefined;
  #isStopped = false;

  constructor(context: WatchdogContext, disk: CheckedDisk) {
    this.#context = context;
    this.#disk = disk;
    this.#warnings = new RepeatedWarnings(context);
  }

  get problem(): StorageProblem | undefined {
    return this.#problem;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  start(): void {
    if (this.#disk.check !== undefined) this.#schedule(checkEveryMs, () => void this.#check());
  }

  /** Does not wait for a running check, which may never end. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    this.#ticks = 0;
    this.#schedule(tickMs, () => this.#tick());
    const { replaced, error } = await this.#inspect();
    if (this.#isStopped) return;
    const isSlow = this.#ticks >= slowTicks;
    this.#earlierTicks = isSlow ? this.#earlierTicks + this.#ticks : 0;
    const wasSuspected = this.#suspected !== undefined;
    this.#suspected = problemsByErrno.get(error?.code);
    if (replaced !== undefined) this.#report('replaced', { file: replaced });
    else if (wasSuspected && this.#suspected) this.#report(this.#suspected, { reason: `${error}` });
    // A failed check does not show that a problem is over.
    else if (error === undefined && this.#ticks < problemTicks)
      this.#report(this.#earlierTicks >= problemTicks ? 'slow' : undefined);
    this.#schedule(isSlow ? 0 : checkEveryMs, () => void this.#check());
  }

  async #inspect(): Promise<Inspection> {
    try {
      return { replaced: await this.#disk.check?.() };
    } catch (error: unknown) {
      if (!this.#isStopped) this.#warnings.warn('checking the disk failed', { reason: `${error}` });
      return { error: error instanceof Error ? error : new Error(`${error}`) };
    }
  }

  #tick(): void {
    this.#schedule(tickMs, () => this.#tick());
    if (++this.#ticks >= problemTicks) this.#report('stalled');
    else if (this.#ticks >= slowTicks && this.#earlierTicks + this.#ticks >= problemTicks)
      this.#report(this.#problem ?? 'slow');
  }

  #schedule(delayMs: number, run: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#context.clock.schedule(delayMs, run);
  }

  #report(problem: StorageProblem | undefined, details: Record<string, string> = {}): void {
    if (problem === this.#problem) return;
    const { logger, node } = this.#context;
    this.#problem = problem;
    if (problem === undefined) logger.info('storage is healthy again');
    else logger.error(describeStorageProblem(node, problem), { problem, ...details });
    for (const listener of this.#listeners) listener();
  }
}
