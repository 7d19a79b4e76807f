import { keyAfter } from '../../base/bytes.ts';
import { BackgroundTask } from '../process/background-task.ts';
import { throttleFactor } from '../process/throttle.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { RecordStore } from '../storage/records/storage.ts';
import type { ScrubPosition, ScrubProgress } from '../storage/state/scrub-progress.ts';

/** Dependencies of {@link Scrubber}. */
export interface ScrubberContext extends NodeContext {
  readonly storage: RecordStore;
  readonly progress: Pick<ScrubProgress, 'read' | 'write'>;
  /** How long one pass takes; 24 h by default. */
  readonly scrubPassMs?: number | undefined;
}

const sliceRecords = 64;
const sliceBytesMax = 256 * 1024;
const passMsDefault = 24 * 60 * 60 * 1_000;
const initialDelayMs = 60_000;
const retryMs = 60_000;
const saveEveryMs = 10_000;

/**
 * Continuously scans all records to detect corruption in data that is never read. `Storage.range`
 * verifies the checksums and reports failures.
 *
 * A pass is paced to take the configured time regardless of data size, but never exceeds a 10% duty
 * cycle. The position is persisted, so a node that restarts often still reaches its last keys.
 */
export class Scrubber {
  readonly #context: ScrubberContext;
  readonly #passMs: number;
  readonly #initialDelayMs: number;
  #position: ScrubPosition;
  readonly #task: BackgroundTask;
  #delayMs = retryMs;
  #saveAtMs = 0;

  constructor(context: ScrubberContext) {
    this.#context = context;
    this.#passMs = context.scrubPassMs ?? passMsDefault;
    this.#position = context.progress.read();
    // The jitter keeps nodes that start together from reading their disks at the same moments.
    this.#initialDelayMs = initialDelayMs * (1 - context.random.fraction() / 10);
    this.#task = new BackgroundTask(context, {
      name: 'scrub',
      step: () => this.#scrubSlice(),
      delayMs: () => this.#delayMs,
    });
  }

  start(): void {
    this.#task.start(Math.min(this.#initialDelayMs, this.#passMs));
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** When the last full pass ended, in milliseconds since 1970. */
  get lastPassMs(): number | undefined {
    return this.#position.lastPassMs;
  }

  /** Verifies one slice, and delays the next in proportion to its size and cost. */
  #scrubSlice(): void {
    const { clock, progress, storage } = this.#context;
    const beganMs = clock.monotonicMs();
    // This delay remains if the read fails.
    this.#delayMs = retryMs;
    const slice = { start: this.#position.next, limit: sliceRecords, bytesMax: sliceBytesMax };
    const records = storage.range(slice);
    const last = records.at(-1)?.key;
    this.#position =
      last === undefined
        ? { next: new Uint8Array(), lastPassMs: clock.realtimeMs() }
        : { next: keyAfter(last), lastPassMs: this.lastPassMs };
    if (beganMs >= this.#saveAtMs) {
      this.#saveAtMs = beganMs + saveEveryMs;
      progress.write(this.#position);
    }
    // Count at least one record, or passes over an empty store would not be paced.
    const share = Math.min(1, Math.max(1, records.length) / Math.max(1, storage.entryCount()));
    const workMs = clock.monotonicMs() - beganMs;
    this.#delayMs = Math.max(share * this.#passMs, throttleFactor * workMs, 1);
  }
}
