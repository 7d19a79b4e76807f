import { type Clock, sleep } from '../../runtime/clock.ts';

/** Dependencies of {@link StreamThrottle}. */
export interface StreamThrottleContext {
  readonly clock: Clock;
  /** Recent single-key requests per second in the whole cluster. Lists and imports do not count. */
  readonly requestRate: () => number;
}

/** The request rate from which streams are fully throttled. */
const busyRequestRate = 500;
const idleBatchRecords = 2_048;
/** Occupies the source and the receiver for a few milliseconds each. */
const busyBatchRecords = 256;
/** A duty cycle of one third. */
const busyPauseFactor = 2;
/** A longer step was mostly waiting, which needs no compensation. */
const stepMsMax = 50;

/**
 * Paces range streaming by client traffic. On an idle cluster a stream moves large batches without
 * pausing. As traffic grows, batches shrink and pauses lengthen, up to a limit that still lets the
 * stream finish under any load.
 */
export class StreamThrottle {
  readonly #context: StreamThrottleContext;

  constructor(context: StreamThrottleContext) {
    this.#context = context;
  }

  /** Whether traffic is so low that pauses are negligible. */
  get isIdle(): boolean {
    return this.#load < 0.05;
  }

  /** The number of records to read and store in the next step. */
  get batchRecords(): number {
    return Math.round(
      idleBatchRecords / (1 + this.#load * (idleBatchRecords / busyBatchRecords - 1)),
    );
  }

  /** Pauses in proportion to the step that started at `beganMs`. */
  pauseAfter(beganMs: number): Promise<void> {
    const { clock } = this.#context;
    const stepMs = Math.min(stepMsMax, clock.monotonicMs() - beganMs);
    return sleep(clock, Math.round(stepMs * this.#load * busyPauseFactor));
  }

  /** From 0 (idle) to 1 (busy). */
  get #load(): number {
    return Math.min(1, this.#context.requestRate() / busyRequestRate);
  }
}
