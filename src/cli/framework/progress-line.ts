import type { Clock } from '../../runtime/clock.ts';
import { SystemClock } from '../../runtime/system-clock.ts';

/** The destination of progress output, normally stderr. */
export interface ProgressStream {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

const terminalEveryMs = 100;
const lineEveryMs = 5_000;
const barWidth = 24;
const clearLine = '\r\u001b[2K';

/** Shows a command's progress: a bar on a terminal, otherwise a new line every five seconds. */
export class ProgressLine {
  readonly #clock: Clock;
  readonly #stream: ProgressStream;
  readonly #name: string;
  readonly #startMs: number;
  #nextMs: number;

  /** @param name the name of the command, which begins each line. */
  constructor(
    name: string,
    clock: Clock = new SystemClock(),
    stream: ProgressStream = process.stderr,
  ) {
    this.#clock = clock;
    this.#stream = stream;
    this.#name = name;
    this.#startMs = this.#clock.monotonicMs();
    this.#nextMs = this.#stream.isTTY ? this.#startMs : this.#startMs + lineEveryMs;
  }

  /**
   * Shows how much is done, if an update is due.
   *
   * @param unit such as `keys`.
   * @param fraction completion from 0 to 1, if known.
   */
  show(done: number, unit: string, fraction?: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + (this.#stream.isTTY ? terminalEveryMs : lineEveryMs);
    const seconds = Math.max(nowMs - this.#startMs, 1) / 1_000;
    const rate = `${formatCount(done / seconds)} a second`;
    const text = `${this.#name}: ${this.#bar(fraction)}${formatCount(done)} ${unit}, ${rate}`;
    this.#stream.write(this.#stream.isTTY ? `${clearLine}${text}` : `${text}\n`);
  }

  /** Removes the bar. */
  close(): void {
    if (this.#stream.isTTY) this.#stream.write(clearLine);
  }

  #bar(fraction: number | undefined): string {
    if (fraction === undefined) return '';
    const percent = `${Math.floor(fraction * 100)}%`.padStart(4);
    if (!this.#stream.isTTY) return `${percent.trim()}, `;
    const filled = Math.round(fraction * barWidth);
    return `[${'#'.repeat(filled)}${'-'.repeat(barWidth - filled)}]${percent}  `;
  }
}

/** Rounds a number and adds thousands separators. */
export function formatCount(count: number): string {
  return Math.round(count).toLocaleString('en-US');
}

/** A count with its noun: `1 key`, `2,000 keys`. */
export function countOf(count: number, noun: string, plural = `${noun}s`): string {
  return `${formatCount(count)} ${count === 1 ? noun : plural}`;
}
