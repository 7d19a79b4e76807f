/**
 * Splits a replicas file into rows of `name host port [peer-port] [zone=NAME]`, whichever way it was typed or saved:
 * separated by spaces, tabs, commas or semicolons, with quoted cells, `host:port` and a header row.
 */
import { quote } from '../base/quote.ts';
import { hasAmbiguousBlank } from './blank-cell.ts';
import { errorAt, type SourceLine } from './source-line.ts';

/** One node's line. */
export interface ReplicaRow {
  readonly source: SourceLine;
  /** The line without its comment, for error messages. */
  readonly text: string;
  /** In the standard order, not yet validated. */
  readonly cells: readonly string[];
  /** From a trailing `zone=NAME` or a zone column; not yet validated. */
  readonly zone: string | undefined;
  /** Whether a blank zone may have been read as a blank peer port, or the reverse. */
  readonly isAmbiguous: boolean;
}

/** Column titles, in the standard order. */
const titles: readonly RegExp[] = [
  /^((node|replica)(name|id)?|name|id)$/,
  /^(host(name|port)?|ip|(ip)?address)$/,
  /^(client)?port$/,
  /^peer(port)?$/,
];

const emptyCellPattern = /[,;][\s"]*([,;]|$)/;
const hostPortPattern = /^(\[[^\]]*\]|[^:]+):([^:]+)$/;

/** The rows of a file. A row that is only `host:port` is named by its position: replica0, replica1. */
export function* replicaRows(file: string, path: string): Generator<ReplicaRow> {
  let columns: readonly number[] | undefined;
  let zoneColumn = -1;
  let isAligned = false;
  let headerLine = '';
  let count = 0;
  for (const [index, line] of file.split('\n').entries()) {
    const untrimmed = line.replace(/#.*/s, '');
    const text = untrimmed.trim();
    const cells = cellsOf(text);
    if (cells.length === 0 || /^sep=.?$/.test(text)) continue;
    const source = { path, line: index + 1 };
    const zoneTitle = cells.findIndex((cell) => /^zone$/i.test(cell));
    const header = count === 0 ? parseHeader(without(cells, zoneTitle), source) : undefined;
    if (header?.length) {
      columns = header;
      headerLine = untrimmed;
      zoneColumn = zoneTitle;
      isAligned = text.includes('\t\t');
      continue;
    }
    const tabbed = text.split('\t');
    const hasEmptyCell =
      columns !== undefined && !isAligned && skipsOptionalCell(tabbed, columns, zoneColumn);
    const { zone, rest } = splitZone(hasEmptyCell ? cellsOf(tabbed.join()) : cells, zoneColumn);
    const ordered = columns === undefined ? rest : inStandardOrder(rest, columns, text);
    const isAmbiguous = hasAmbiguousBlank(headerLine, untrimmed, zone);
    yield { source, text, zone, cells: splitAddress(ordered, count++), isAmbiguous };
  }
}

/** Tabs may also align columns, so two in a row are an empty cell only at the zone or the peer port. */
function skipsOptionalCell(
  tabbed: readonly string[],
  columns: readonly number[],
  zoneColumn: number,
): boolean {
  if (zoneColumn === -1 || tabbed.length !== columns.length + 1) return false;
  const zone = tabbed[zoneColumn] ?? '';
  const rest = tabbed.toSpliced(zoneColumn, 1);
  const isPort = (column: number) => /^[\s"]*\d*[\s"]*$/.test(rest[column] ?? '');
  // If other text then lands in a port's column, the tab only aligns a row that has no peer port.
  // A number under 100 directly after the zone's column is such text: a zone such as `1`.
  const hasShortNumber = columns[3] === zoneColumn && /^\d\d?$/.test(rest[zoneColumn] ?? '');
  if (zone === '') return columns.slice(2).every(isPort) && !hasShortNumber;
  // A number like a port is an aligned peer port, and `zone=NAME` needs no column.
  const isZone = !/^(\d{4,5}$|zone=)/i.test(zone);
  return zoneColumn === columns.length && tabbed[columns[3] ?? -1] === '' && isZone;
}

/** Reorders a row by its header, also if only one of the two has a peer port. */
function inStandardOrder(
  cells: readonly string[],
  columns: readonly number[],
  text: string,
): readonly string[] {
  // The short forms, such as `name host:port`, do not follow a header.
  if (cells.length !== columns.length && Math.min(cells.length, columns.length) < 3) return cells;
  const [, , , peerColumn] = columns;
  // Between spaces or tabs, an empty cell leaves no trace. Only the peer port may be empty.
  const isOmitted = peerColumn !== undefined && cells.length === 3 && !emptyCellPattern.test(text);
  const all = isOmitted ? cells.toSpliced(peerColumn, 0, '') : cells;
  const ordered = [...columns.map((column) => all[column] ?? ''), ...all.slice(columns.length)];
  const followsHeader = cells.length === columns.length || !fitsBetter(cells, ordered);
  return followsHeader ? withoutPadding(ordered) : cells;
}

/** Whether only the first reading of a row has a port, or else a recognizable host, in its place. */
function fitsBetter(first: readonly string[], second: readonly string[]): boolean {
  const hasPort = ([, , port = '']: readonly string[]) => /^\d+$/.test(port);
  const hasHost = ([, host = '']: readonly string[]) => /[.:]|^localhost$/.test(host);
  return hasPort(first) && (!hasPort(second) || (hasHost(first) && !hasHost(second)));
}

function splitZone(
  cells: readonly string[],
  column: number,
): { readonly zone: string | undefined; readonly rest: readonly string[] } {
  const [, label] = /^zone=(.*)$/i.exec(cells.at(-1) ?? '') ?? [];
  if (label !== undefined) return { zone: label, rest: without(cells, cells.length - 1) };
  return { zone: cells[column] || undefined, rest: without(cells, column) };
}

function without(cells: readonly string[], column: number): readonly string[] {
  return withoutPadding(cells.filter((_cell, index) => index !== column));
}

function cellsOf(text: string): readonly string[] {
  const cells = text
    .split(/[,;]/.test(text) ? /[,;]/ : /\s+/)
    .map((cell) => cell.trim().replace(/^"(.*)"$/, '$1'));
  return withoutPadding(cells);
}

function withoutPadding(cells: readonly string[]): readonly string[] {
  // Spreadsheets pad rows with empty cells. An empty cell inside a row must not shift the others.
  return cells.slice(0, cells.findLastIndex((cell) => cell !== '') + 1);
}

/** The positions of the standard columns, or `undefined` if the row is not a header. */
function parseHeader(cells: readonly string[], source: SourceLine): readonly number[] | undefined {
  const words = cells.map((cell) => cell.toLowerCase().replace(/[-_:\s]/g, ''));
  const columns = titles
    .map((title) => words.findIndex((word) => title.test(word)))
    .filter((column) => column !== -1);
  const unknown = cells.find((_cell, column) => !columns.includes(column));
  if (unknown === undefined) return columns;
  if (columns.length < 3) return undefined;
  // The column could be a misspelled peer port, so it is not skipped.
  throw errorAt(
    source,
    `unknown column ${quote(unknown)}; use name, host, port, peer-port and zone.`,
  );
}

function splitAddress(cells: readonly string[], position: number): readonly string[] {
  const [name = '', address = '', ...rest] =
    cells.length === 1 ? [`replica${position}`, ...cells] : cells;
  // In `name host:1 2` the second number could be the client port or the peer port.
  if (rest.length > 0) return cells;
  return [name, ...(hostPortPattern.exec(address)?.slice(1) ?? [address])];
}
