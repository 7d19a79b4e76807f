/**
 * Writes log lines without waiting for their reader. A line is written at once if the output accepts
 * it, so that a crash loses nothing; otherwise it waits in a bounded queue. On overflow the oldest
 * lines are dropped, which keeps the events that explain an exit, and a warning takes their place.
 *
 * `process.stderr` queues without bound and discards its queue on exit. Pino's own destination either
 * blocks or occupies a pool thread while the reader stalls.
 */
import { Queue } from '../base/queue.ts';
import { type Clock, sleep, type Timer } from './clock.ts';

export interface LogQueueComponents {
  readonly clock: Clock;
  /** Like `writeSync`: returns the number of bytes written, and throws EAGAIN if the reader is behind. */
  readonly write: (bytes: Uint8Array) => number;
  /** Blocks the thread, for a process whose event loop has ended. */
  readonly block: (durationMs: number) => void;
  /** Formats the warning that replaces dropped lines. */
  readonly describeDrop: (lines: number) => string;
}

/** About 40,000 audit events. */
export const queuedBytesMax = 8 * 1024 * 1024;
const retryMs = 10;
/** The limit of each of the two steps of {@link LogQueue.flushBeforeExit}. */
const exitStepMs = 300;

export class LogQueue {
  readonly #components: LogQueueComponents;
  readonly #lines = new Queue<string>();
  #queuedBytes = 0;
  /** The remainder of the line being written. Dropping it would corrupt the next line. */
  #unwritten: Uint8Array = new Uint8Array();
  #droppedLines = 0;
  #reportedLines = 0;
  #retry: Timer | undefined;

  constructor(components: LogQueueComponents) {
    this.#components = components;
  }

  /** Lines dropped since the start. */
  get droppedLines(): number {
    return this.#droppedLines;
  }

  /** Writes or queues a line, which includes its line feed. */
  write(line: string): void {
    this.#lines.push(line);
    this.#queuedBytes += Buffer.byteLength(line);
    // Dropping half keeps a steadily slow reader from receiving a warning before every line.
    if (this.#queuedBytes > queuedBytesMax) this.#dropDownTo(queuedBytesMax / 2);
    this.#writeOrRetry();
  }

  /** Resolves once all lines are written or the output has failed. Waits as long as the reader does. */
  async flush(): Promise<void> {
    while (this.#writeQueued() === 'blocked') await sleep(this.#components.clock, retryMs);
  }

  /** Blocks for under a second. A reader that needs longer gets only a warning and the last line. */
  flushBeforeExit(): void {
    this.#writeBlocking();
    this.#dropDownTo(0);
    this.#writeBlocking();
  }

  #writeBlocking(): void {
    const { clock, block } = this.#components;
    const untilMs = clock.monotonicMs() + exitStepMs;
    // A pipe holds only 64 KiB, so the interval limits the throughput.
    while (this.#writeQueued() === 'blocked' && clock.monotonicMs() < untilMs) block(1);
  }

  #writeOrRetry(): void {
    if (this.#writeQueued() !== 'blocked') return;
    this.#retry ??= this.#components.clock.schedule(retryMs, () => {
      this.#retry = undefined;
      this.#writeOrRetry();
    });
  }

  /** After a failure, such as a full disk or a closed pipe, the next line prompts another attempt. */
  #writeQueued(): 'written' | 'blocked' | 'failed' {
    try {
      while (this.#unwritten.length > 0 || this.#takeNextLine())
        this.#unwritten = this.#unwritten.subarray(this.#components.write(this.#unwritten));
      return 'written';
    } catch (error: unknown) {
      return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 'blocked' : 'failed';
    }
  }

  #takeNextLine(): boolean {
    const unreported = this.#droppedLines - this.#reportedLines;
    this.#reportedLines = this.#droppedLines;
    const line = unreported > 0 ? this.#components.describeDrop(unreported) : this.#shift();
    if (line !== undefined) this.#unwritten = Buffer.from(line);
    return line !== undefined;
  }

  /** Always keeps the newest line. */
  #dropDownTo(bytes: number): void {
    while (this.#queuedBytes > bytes && this.#lines.size > 1) {
      this.#shift();
      this.#droppedLines++;
    }
  }

  #shift(): string | undefined {
    const line = this.#lines.shift();
    this.#queuedBytes -= Buffer.byteLength(line ?? '');
    return line;
  }
}
