import { QuorateError } from '../../base/quorate-error.ts';
import type { Timer } from '../../runtime/clock.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import type { RecordStore } from '../storage/records/storage.ts';

/**
 * Walks through all records in the background, again and again, to find damage even where nobody
 * reads. Looking at a record checks it: `Storage.range` does that, and reports it.
 *
 * A pass takes the time it is given, however much is stored, but rests at least nine times as long
 * as it works. The first one starts anywhere, or a node that is restarted often would never see its
 * last keys.
 */
export interface ScrubberContext extends NodeContext {
  readonly storage: RecordStore;
  /** How long one pass takes; 24 h by default. */
  readonly scrubPassMs?: number | undefined;
}

const sliceRecords = 64;
const sliceBytesMax = 256 * 1024;
const passMsDefault = 24 * 60 * 60 * 1_000;
const firstAfterMs = 60_000;
const restPerWork = 9;

export class Scrubber {
  readonly #context: ScrubberContext;
  readonly #passMs: number;
  #next: Uint8Array;
  #timer: Timer | undefined;
  #endsReached = 0;
  #lastPassMs: number | undefined;

  constructor(context: ScrubberContext) {
    this.#context = context;
    this.#passMs = context.scrubPassMs ?? passMsDefault;
    this.#next = Uint8Array.of(Math.floor(context.random.fraction() * 256));
  }

  start(): void {
    this.#timer = this.#context.clock.schedule(Math.min(firstAfterMs, this.#passMs), () =>
      this.#look(),
    );
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** When the last pass through everything ended, in milliseconds since 1970. */
  get lastPassMs(): number | undefined {
    return this.#lastPassMs;
  }

  /** How many passes through everything have ended. */
  get passes(): number {
    return Math.max(0, this.#endsReached - 1);
  }

  /** Plans the next slice after one of this many records. */
  #plan(records: number, workMs: number): void {
    const { clock, storage } = this.#context;
    const share = Math.min(1, records / Math.max(1, storage.entryCount()));
    const delayMs = Math.max(share * this.#passMs, restPerWork * workMs, 1);
    this.#timer = clock.schedule(delayMs, () => this.#look());
  }

  #look(): void {
    const { clock, logger, storage } = this.#context;
    const beganMs = clock.monotonicMs();
    try {
      const slice = { start: this.#next, limit: sliceRecords, bytesMax: sliceBytesMax };
      const records = storage.range(slice);
      const last = records.at(-1)?.key;
      if (last === undefined) this.#onEnd();
      else this.#next = Uint8Array.of(...last, 0);
      // The end counts as one, or nothing would slow down passes through an empty storage.
      this.#plan(Math.max(1, records.length), clock.monotonicMs() - beganMs);
    } catch (error: unknown) {
      // Other code ends the process when the disk cannot be read.
      logger.error('the scrub has ended', { reason: QuorateError.from(error).message });
    }
  }

  #onEnd(): void {
    this.#next = new Uint8Array();
    this.#endsReached++;
    // The first is not a whole pass, since it started anywhere.
    if (this.#endsReached > 1) this.#lastPassMs = this.#context.clock.realtimeMs();
  }
}
