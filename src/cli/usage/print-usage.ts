import type { OutputFormat } from '../framework/flags.ts';
import { formatCount } from '../framework/progress-line.ts';
import type { Session } from '../framework/session.ts';
import { formatTable, printRows } from '../framework/table.ts';
import type { Usage, UsageReport } from './usage-tally.ts';

/** Prints a report. `-o raw` has only the rows of the first table, with counts instead of shares. */
export function printUsage(session: Session, format: OutputFormat, report: UsageReport): void {
  const { total, prefixes, other, largestKeys } = report;
  const rows = [...prefixes];
  if (rows.length > 0 && other.keys + other.tombstones > 0)
    rows.push({ prefix: '(other)', ...other });
  rows.push({ prefix: '(total)', ...total });
  printRows(session, format, {
    json: report,
    head: ['prefix', 'keys', 'bytes', 'keys without TTL', 'bytes without TTL', 'tombstones'],
    rows: rows.map((row) => [row.prefix, ...cellsOf(row, format)]),
  });
  if (format !== 'table' || largestKeys.length === 0) return;
  const keyRows = largestKeys.map(({ key, bytes, hasTtl }) => [
    key,
    formatCount(bytes),
    hasTtl ? 'yes' : 'no',
  ]);
  session.print(`\n${formatTable(['largest keys', 'bytes', 'TTL'], keyRows)}`);
}

function cellsOf(usage: Usage, format: OutputFormat): readonly (string | number)[] {
  const { keys, bytes, keysWithoutTtl, bytesWithoutTtl, tombstones } = usage;
  if (format === 'raw') return [keys, bytes, keysWithoutTtl, bytesWithoutTtl, tombstones];
  const shares = [formatShare(keysWithoutTtl, keys), formatShare(bytesWithoutTtl, bytes)];
  return [formatCount(keys), formatCount(bytes), ...shares, formatCount(tombstones)];
}

/** Never rounds to 0% or 100%, which would hide the few keys that differ from the rest. */
function formatShare(part: number, whole: number): string {
  if (whole === 0) return '-';
  const percent = (100 * part) / whole;
  if (percent > 0 && percent < 1) return '<1%';
  return percent > 99 && percent < 100 ? '>99%' : `${Math.round(percent)}%`;
}
