import { FailureDetector, type FailureDetectorInit } from './failure-detector.ts';

/** Dependencies and callbacks of a `StreamMonitor`. */
export interface StreamMonitorInit extends Omit<FailureDetectorInit, 'silentSinceMs'> {
  /** Whether a stream that is reopened could reach another node. */
  readonly canReroute: () => boolean;
}

/**
 * Tells the streams of one connection to leave when its node is frozen. Only streams that wait for a
 * response count, because a slow consumer also makes a stream silent.
 */
export class StreamMonitor {
  readonly #init: StreamMonitorInit;
  readonly #detector: FailureDetector;
  /** The waiting streams, by their callbacks. */
  readonly #waits = new Map<() => void, { readonly sinceMs: number; readonly idleMs: number }>();
  #heardAtMs = Number.NEGATIVE_INFINITY;

  constructor(init: StreamMonitorInit) {
    this.#init = init;
    this.#detector = new FailureDetector({
      ...init,
      silentSinceMs: () => this.#silentSinceMs(),
      probe: async () => {
        await init.probe();
        this.#heardAtMs = init.clock.monotonicMs();
      },
      onFrozen: () => {
        init.onFrozen();
        if (init.canReroute()) for (const leave of [...this.#waits.keys()]) leave();
      },
    });
  }

  /** Records that a stream waits for a response, and that a silence of `idleMs` is normal. */
  expect(leave: () => void, idleMs: number): void {
    this.#waits.set(leave, { sinceMs: this.#init.clock.monotonicMs(), idleMs });
    this.#detector.start();
  }

  /** Records a response, which ends the stream's wait. */
  heard(leave: () => void): void {
    this.forget(leave);
    this.#heardAtMs = this.#init.clock.monotonicMs();
    this.#detector.heard();
  }

  forget(leave: () => void): void {
    this.#waits.delete(leave);
  }

  stop(): void {
    this.#detector.stop();
  }

  #silentSinceMs(): number | undefined {
    if (this.#waits.size === 0) return undefined;
    const starts = [...this.#waits.values()].map(
      ({ sinceMs, idleMs }) => Math.max(sinceMs, this.#heardAtMs) + idleMs,
    );
    return Math.min(...starts);
  }
}
