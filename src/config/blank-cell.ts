/**
 * Whether the wrong cell of a row in a replicas file may have been taken as blank. Between spaces or tabs,
 * a blank zone and a blank peer port leave the same four cells, so their alignment under the header
 * decides. In an unaligned row, only a `zone` that looks like a port is suspect, or a port under 100.
 */
export function hasAmbiguousBlank(header: string, row: string, zone: string | undefined): boolean {
  const columnOf = (title: RegExp) => cellsOf(header).findIndex((cell) => title.test(cell));
  const [zoneColumn, peerColumn] = [columnOf(/^zone/i), columnOf(/^peer/i)];
  if (zoneColumn === -1 || peerColumn === -1 || /[,;=]|""/.test(row)) return false;
  const readings = [zoneColumn, peerColumn].flatMap((blank) => {
    const cells = cellsOf(row).toSpliced(blank, 0, '');
    const ports = `${cells[columnOf(/^(client|port)/i)]}${cells[peerColumn]}`;
    if (cells.length !== 5 || /\D/.test(ports)) return [];
    if (/^\d+$/.test(cells[columnOf(/^(host|ip|address)/i)] ?? '')) return [];
    return { isUsed: cells[zoneColumn] === (zone ?? ''), isAligned: fits(header, row, blank) };
  });
  if (readings.some(({ isUsed, isAligned }) => isUsed && isAligned)) return false;
  const hasLowPort = cellsOf(row).some((cell) => Number(cell) < 100);
  const isSuspect =
    !readings.some(({ isUsed }) => isUsed) ||
    (zone === undefined ? hasLowPort : /^\d{4,5}$/.test(zone));
  return readings.some(({ isUsed, isAligned }) => !isUsed && (isAligned || isSuspect));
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
