import { formatKey } from '../../config/key-spelling.ts';
import { formatDuration } from '../../model/duration.ts';
import {
  describeMissing,
  formatTrafficShare,
  perList,
  type TrafficList,
  type TrafficReport,
  trafficLists,
} from '../../model/traffic.ts';
import type { OutputFormat } from '../framework/flags.ts';
import { countOf, formatCount } from '../framework/progress-line.ts';
import { type Session, warnTo } from '../framework/session.ts';
import { formatTable } from '../framework/table.ts';

const nouns: Readonly<Record<TrafficList, string>> = {
  keys: 'key',
  prefixes: 'prefix',
  callers: 'caller',
};

/** Prints a report, and warns of missing nodes. `-o raw`: kind, name, reads, writes, uncounted. */
export function printTraffic(session: Session, format: OutputFormat, report: TrafficReport): void {
  const { elapsedMs, reads, writes, nodes, missing } = report;
  const lists = perList((list) =>
    report[list].map((count) => ({ ...count, name: formatKey(count.name) })),
  );
  if (format === 'json') session.print(JSON.stringify({ ...report, ...lists }));
  else if (format === 'raw') {
    for (const list of trafficLists) {
      for (const row of lists[list])
        session.print([nouns[list], row.name, row.reads, row.writes, row.uncountedMax].join('\t'));
    }
  } else {
    const totals = `${countOf(reads, 'read')} and ${countOf(writes, 'write')}`;
    const scope = `${nodes.length} of ${countOf(nodes.length + missing.length, 'node')}`;
    session.print(`${totals} in ${formatDuration(elapsedMs)} on ${scope}`);
    for (const list of trafficLists) {
      const rows = lists[list].map((row) => [
        row.name === '' ? '(all keys)' : row.name,
        formatCount(row.reads),
        formatCount(row.writes),
        formatTrafficShare(row, reads + writes),
      ]);
      if (rows.length > 0)
        session.print(`\n${formatTable([nouns[list], 'reads', 'writes', 'share'], rows)}`);
    }
  }
  for (const gap of missing) warnTo(session)(describeMissing(gap));
}
