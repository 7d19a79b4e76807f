/**
 * Between spaces or tabs, a blank zone and a blank peer port leave the same four cells in a row of a
 * replicas file. What the cells contain, and their alignment under the header, tell which one is blank.
 */

/** One way to read such a row. */
interface Reading {
  /** Five cells, including the blank one. */
  readonly cells: readonly string[];
  readonly zone: string | undefined;
  /** Whether the ports are numbers, and the host is not. */
  readonly isValid: boolean;
  readonly isAligned: boolean;
  /** Whether the peer port starts like a number, or differs from one in a single character. */
  readonly resemblesPort: boolean;
}

/** The row with commas around its blank cell if that cell is certain; otherwise, the row unchanged. */
export function markBlank(header: string, row: string): string {
  const readings = readingsOf(header, row);
  // Some invalid readings stay in, so that a mistyped peer port does not become a zone.
  const possible = readings.filter((each) => each.isValid || each.isAligned || each.resemblesPort);
  // The width of a tab is unknown.
  const aligned = row.includes('\t') ? [] : possible.filter(({ isAligned }) => isAligned);
  const [only, other] = aligned.length === 0 ? possible : aligned;
  return only?.isValid && other === undefined ? only.cells.join() : row;
}

/**
 * Whether the wrong cell may have been taken as blank. In an unaligned row, only a `zone` that looks like
 * a port is suspect, or a port under 100.
 */
export function hasAmbiguousBlank(header: string, row: string, zone: string | undefined): boolean {
  const readings = readingsOf(header, row)
    .filter(({ isValid }) => isValid)
    .map((reading) => ({ ...reading, isUsed: reading.zone === zone }));
  if (readings.some(({ isUsed, isAligned }) => isUsed && isAligned)) return false;
  const hasLowPort = cellsOf(row).some((cell) => Number(cell) < 100);
  const isSuspect =
    !readings.some(({ isUsed }) => isUsed) ||
    (zone === undefined ? hasLowPort : /^\d{4,5}$/.test(zone));
  return readings.some(({ isUsed, isAligned }) => !isUsed && (isAligned || isSuspect));
}

function readingsOf(header: string, row: string): readonly Reading[] {
  const columnOf = (title: RegExp) => cellsOf(header).findIndex((cell) => title.test(cell));
  const [zoneColumn, peerColumn] = [columnOf(/^zone/i), columnOf(/^peer/i)];
  if (zoneColumn === -1 || peerColumn === -1 || /[,;=]|""/.test(row)) return [];
  if (cellsOf(row).length !== 4) return [];
  return [zoneColumn, peerColumn].map((blank) => {
    const cells = cellsOf(row).toSpliced(blank, 0, '');
    const ports = `${cells[columnOf(/^(client|port)/i)]}${cells[peerColumn]}`;
    const isValid =
      !/\D/.test(ports) && !/^\d+$/.test(cells[columnOf(/^(host|ip|address)/i)] ?? '');
    return {
      cells,
      zone: cells[zoneColumn] || undefined,
      isValid,
      isAligned: fits(header, row, blank),
      resemblesPort: /^\d\d|^(?=.{4,5}$)\d*.\d*$/.test(cells[peerColumn] ?? ''),
    };
  });
}

const cellsOf = (line: string): string[] => line.match(/[^\s,;"]+/g) ?? [];

/** Whether each cell is under its title if one column is blank. Tabs either align or separate cells. */
function fits(header: string, row: string, blank: number): boolean {
  const isUnderTitle = (layout: (line: string) => number[], cell: number) =>
    layout(header).toSpliced(blank, 1)[cell] === layout(row)[cell];
  const cells = [0, 1, 2, 3];
  if (!row.includes('\t'))
    return cells.every((cell) => isUnderTitle(startsOf(8), cell) || isUnderTitle(ends, cell));
  const layouts = [startsOf(8), startsOf(4), tabsBefore];
  return layouts.some((layout) => cells.every((cell) => isUnderTitle(layout, cell)));
}

const startsOf = (tabWidth: number) => (line: string) => {
  const toTabStop = (text: string) => text + ' '.repeat(tabWidth - (text.length % tabWidth));
  return [...line.split('\t').map(toTabStop).join('').matchAll(/\S+/g)].map(({ index }) => index);
};
const ends = (line: string) => [...line.matchAll(/\S(?!\S)/g)].map(({ index }) => index);
const tabsBefore = (line: string) =>
  line.split('\t').flatMap((cell, at) => (cell.trim() ? at : []));
