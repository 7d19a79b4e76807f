import { pino } from 'pino';
import { formatTime } from './format-time.ts';
import { formatLogLine, type LogLevel } from './log-line.ts';
import type { LogData, Logger } from './logger.ts';

/**
 * The production logger: one JSON object per line with `time`, `level`, `node`, `event` and `data`,
 * or a readable line on a terminal.
 */

/** Where lines go, for example `process.stderr`. */
export interface LogDestination {
  readonly isTTY?: boolean;
  write(line: string): unknown;
}

export interface PinoLoggerOptions {
  readonly node: string;
  /** `info` by default. */
  readonly level?: LogLevel;
}

export class PinoLogger implements Logger {
  readonly #pino: ReturnType<typeof pino>;

  /** @param destination is given whole lines, readable ones if it is a terminal. */
  constructor(destination: LogDestination, { node, level }: PinoLoggerOptions) {
    const write = (line: string) =>
      destination.write(destination.isTTY ? (formatLogLine(line, true) ?? line) : line);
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
