import { pino } from 'pino';
import { escapeControls } from '../base/quote.ts';
import { formatTime } from './format-time.ts';
import { formatLogLine, type LogLevel } from './log-line.ts';
import type { LogQueue } from './log-queue.ts';
import type { LogData, Logger } from './logger.ts';
import { openStderrQueue } from './stderr-queue.ts';

/**
 * The production logger: one JSON object per line with `time`, `level`, `node`, `event` and `data`,
 * or a readable line on a terminal.
 */

/** Where lines go. */
export interface LogDestination {
  readonly isTTY?: boolean;
  readonly droppedLines?: number;
  write(line: string): unknown;
}

export interface PinoLoggerOptions {
  readonly node: string;
  /** `info` by default. */
  readonly level?: LogLevel;
}

export class PinoLogger implements Logger {
  readonly #pino: ReturnType<typeof pino>;
  readonly #destination: LogDestination;

  /** @param destination is given whole lines, readable ones if it is a terminal. */
  constructor(destination: LogDestination, { node, level }: PinoLoggerOptions) {
    this.#destination = destination;
    const write = (line: string) =>
      destination.write((destination.isTTY && formatLogLine(line, true)) || escapeControls(line));
    this.#pino = pino(
      {
        base: { node },
        level: level ?? 'info',
        messageKey: 'event',
        timestamp: () => `,"time":"${formatTime(Date.now())}"`,
        formatters: { level: (label) => ({ level: label }) },
      },
      { write },
    );
  }

  get droppedLines(): number {
    return this.#destination.droppedLines ?? 0;
  }

  debug(event: string, data?: LogData): void {
    this.#pino.debug({ data }, event);
  }

  info(event: string, data?: LogData): void {
    this.#pino.info({ data }, event);
  }

  warn(event: string, data?: LogData): void {
    this.#pino.warn({ data }, event);
  }

  error(event: string, data?: LogData): void {
    this.#pino.error({ data }, event);
  }
}

/** A node's logger, and the queue between it and stderr. */
export interface NodeLog {
  readonly logger: Logger;
  readonly queue: LogQueue;
}

/** Opens the log of this process. The warning about dropped lines ignores `level`. */
export function openNodeLog(options: PinoLoggerOptions): NodeLog {
  const { node } = options;
  const { isTTY } = process.stderr;
  let warning = '';
  const warnings = new PinoLogger({ isTTY, write: (line) => (warning = line) }, { node });
  const queue = openStderrQueue((lines) => {
    warnings.warn('log lines were dropped: stderr did not accept them in time', { lines });
    return warning;
  });
  const destination: LogDestination = {
    isTTY,
    write: (line) => queue.write(line),
    get droppedLines() {
      return queue.droppedLines;
    },
  };
  return { logger: new PinoLogger(destination, options), queue };
}
