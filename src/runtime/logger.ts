import { shorten } from '../base/quote.ts';

/** The structured fields of a log event. Client values are never logged, and keys only at debug or with `--audit-writes`. */
export type LogData = Readonly<Record<string, string | number | boolean | undefined>>;

/** Shortens the texts of an event that repeats a caller's input, which may be megabytes long. */
export function shortened(data: LogData): LogData {
  const bound = (value: LogData[string]) => (typeof value === 'string' ? shorten(value) : value);
  return Object.fromEntries(Object.entries(data).map(([name, value]) => [name, bound(value)]));
}

export interface Logger {
  /** Lines dropped because the log's reader was too slow. Absent if the logger never drops any. */
  readonly droppedLines?: number;
  debug(event: string, data?: LogData): void;
  info(event: string, data?: LogData): void;
  warn(event: string, data?: LogData): void;
  error(event: string, data?: LogData): void;
}

/** Logs nothing. */
export const silentLogger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
