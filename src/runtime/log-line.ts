import { escapeControls } from '../base/quote.ts';

/** In ascending severity. A logger emits its configured level and above. */
export const logLevels = ['debug', 'info', 'warn', 'error'] as const;

export type LogLevel = (typeof logLevels)[number];

const colours: Readonly<Record<string, number>> = { debug: 90, info: 32, warn: 33, error: 31 };

/**
 * Makes a JSON line of the log readable: time of day, level, event, data. `undefined` if the line
 * is not from this log.
 */
export function formatLogLine(line: string, isColoured: boolean): string | undefined {
  const parsed = parseLine(line);
  if (parsed === undefined) return undefined;
  const { time, level, event, data } = parsed;
  const paint = (text: string, code: number) =>
    isColoured ? `\u001b[${code}m${text}\u001b[0m` : text;
  const fields = Object.entries(data ?? {}).map(([name, value]) => `${name}=${quote(value)}`);
  const columns = [
    paint(time.slice(11, 23), 90),
    paint(level.padEnd(5), colours[level] ?? 0),
    escapeControls(event),
    ...(fields.length === 0 ? [] : [paint(fields.join(' '), 90)]),
  ];
  return `${columns.join(' ')}\n`;
}

/** Whether a line is below warning level. */
export function isRoutine(line: string): boolean {
  const level = parseLine(line)?.level;
  return level === 'debug' || level === 'info';
}

interface LogLine {
  readonly time: string;
  readonly level: string;
  readonly event: string;
  readonly data?: Readonly<Record<string, unknown>>;
}

function parseLine(line: string): LogLine | undefined {
  if (!line.startsWith('{')) return undefined;
  try {
    const parsed = JSON.parse(line) as Partial<LogLine>;
    const { time, level, event } = parsed;
    const isLine = [time, level, event].every((part) => typeof part === 'string');
    return isLine ? (parsed as LogLine) : undefined;
  } catch {
    return undefined;
  }
}

function quote(value: unknown): string {
  const text = String(value);
  return escapeControls(/^[^\s"=]+$/.test(text) ? text : JSON.stringify(text));
}
