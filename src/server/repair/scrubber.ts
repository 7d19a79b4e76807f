import { BackgroundTask } from '../process/background-task.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { RecordStore } from '../storage/records/storage.ts';

/** Dependencies of {@link Scrubber}. */
export interface ScrubberContext extends NodeContext {
  readonly storage: RecordStore;
  /** How long one pass takes; 24 h by default. */
  readonly scrubPassMs?: number | undefined;
}

const sliceRecords = 64;
const sliceBytesMax = 256 * 1024;
const passMsDefault = 24 * 60 * 60 * 1_000;
const initialDelayMs = 60_000;
const retryMs = 60_000;
const throttleFactor = 9;

/**
 * Continuously scans all records to detect corruption in data that is never read. `Storage.range`
 * verifies the checksums and reports failures.
 *
 * A pass is paced to take the configured time regardless of data size, but never exceeds a 10% duty
 * cycle. The first pass starts at a random key; otherwise a node that restarts often would never
 * reach its last keys.
 */
export class Scrubber {
  readonly #context: ScrubberContext;
  readonly #passMs: number;
  #next: Uint8Array;
  readonly #task: BackgroundTask;
  #delayMs = retryMs;
  #endsReached = 0;
  #lastPassMs: number | undefined;

  constructor(context: ScrubberContext) {
    this.#context = context;
    this.#passMs = context.scrubPassMs ?? passMsDefault;
    this.#next = Uint8Array.of(Math.floor(context.random.fraction() * 256));
    this.#task = new BackgroundTask(context, {
      name: 'scrub',
      step: () => this.#scrubSlice(),
      delayMs: () => this.#delayMs,
    });
  }

  start(): void {
    this.#task.start(Math.min(initialDelayMs, this.#passMs));
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** When the last full pass ended, in milliseconds since 1970. */
  get lastPassMs(): number | undefined {
    return this.#lastPassMs;
  }

  /** The number of full passes completed. */
  get passes(): number {
    return Math.max(0, this.#endsReached - 1);
  }

  /** Verifies one slice, and delays the next in proportion to its size and cost. */
  #scrubSlice(): void {
    const { clock, storage } = this.#context;
    const beganMs = clock.monotonicMs();
    // This delay remains if the read fails.
    this.#delayMs = retryMs;
    const slice = { start: this.#next, limit: sliceRecords, bytesMax: sliceBytesMax };
    const records = storage.range(slice);
    const last = records.at(-1)?.key;
    if (last === undefined) this.#onEnd();
    else this.#next = Uint8Array.of(...last, 0);
    // Count at least one record, or passes over an empty store would not be paced.
    const share = Math.min(1, Math.max(1, records.length) / Math.max(1, storage.entryCount()));
    const workMs = clock.monotonicMs() - beganMs;
    this.#delayMs = Math.max(share * this.#passMs, throttleFactor * workMs, 1);
  }

  #onEnd(): void {
    this.#next = new Uint8Array();
    this.#endsReached++;
    // The first pass is partial, because it started at a random key.
    if (this.#endsReached > 1) this.#lastPassMs = this.#context.clock.realtimeMs();
  }
}
