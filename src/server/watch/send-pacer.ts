import { Queue } from '../../base/queue.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Pacer, workOfBytes } from '../../runtime/pacer.ts';

/** Smaller messages do not wait for memory, so stalled clients cannot hold them up. */
const smallBytesMax = 16 * 1024;
/** A message that is unread for this long no longer delays others. The response quota limits it. */
const holdMsMax = 1_000;

/**
 * Paces the work for a node's watchers, and bounds the memory of the messages that are being sent,
 * of which every watcher needs its own copy.
 */
export class SendPacer {
  readonly #clock: Clock;
  readonly #pacer: Pacer;
  readonly #waiting = new Queue<() => void>();
  #freeBytes: number;

  constructor(clock: Clock, sendingBytesMax: number) {
    this.#clock = clock;
    this.#pacer = new Pacer(clock);
    this.#freeBytes = sendingBytesMax;
  }

  /** Resolves when the caller may process this many bytes of events. */
  pace(bytes = 0): Promise<void> {
    return new Promise((resolve) => this.#pacer.run(resolve, 1 + workOfBytes(bytes)));
  }

  /** Resolves when a message may be sent, with a function to call once it has been. */
  async send(bytes: number): Promise<() => void> {
    const isLarge = bytes > smallBytesMax;
    if (isLarge) await this.#hold(bytes);
    await this.pace(bytes);
    if (!isLarge) return () => undefined;
    let heldBytes = bytes;
    const release = () => {
      timer.cancel();
      this.#freeBytes += heldBytes;
      heldBytes = 0;
      this.#admit();
    };
    const timer = this.#clock.schedule(holdMsMax, release);
    return release;
  }

  #hold(bytes: number): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(() => {
        this.#freeBytes -= bytes;
        resolve();
      });
      this.#admit();
    });
  }

  #admit(): void {
    while (this.#freeBytes > 0) {
      const start = this.#waiting.shift();
      if (start === undefined) return;
      start();
    }
  }
}
