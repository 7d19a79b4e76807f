/**
 * Splits a replicas file into rows of `name host port [peer-port] [zone=NAME]`, whichever way it was typed or saved:
 * separated by spaces, tabs, commas or semicolons, with quoted cells, `host:port` and a header row.
 * A header may have titles above it, and a last column of remarks.
 */
import { quote } from '../base/quote.ts';
import { hasAmbiguousBlank, markBlank } from './blank-cell.ts';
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
}

/** Column titles, in the standard order. */
const titles: readonly RegExp[] = [
  /^((node|replica)(name|id)?|name|id)$/,
  /^(host(name|port)?|ip|(ip)?address)$/,
  /^(client)?port$/,
  /^peer(port)?$/,
];

/** A lower number may be a year or a count. */
const lowPortEnd = 2_100;
const remarksTitle = /^(remarks?|comments?|notes?|description)$/i;
const emptyCellPattern = /[,;][\s"]*([,;]|$)/;
const ipv4 = /(\.\d+){3}/;
const yearPattern = /^20\d\d$/;
const hostPortPattern = /^(\[[^\]]*\]|[^:]+):([^:]+)$/;

interface Header {
  readonly line: string;
  /** The positions of the standard columns, not counting the zone. */
  readonly columns: readonly number[];
  readonly zoneColumn: number;
  readonly remarksColumn: number;
}

/**
 * The rows of a file. A row that is only `host:port` is named by its position: replica0, replica1.
 *
 * @throws QuorateError CONFIGURATION if a line has two readings.
 */
export function replicaRows(file: string, path: string): readonly ReplicaRow[] {
  const rows: ReplicaRow[] = [];
  const aboveHeader: ReplicaRow[] = [];
  let header: Header | undefined;
  for (const [index, full] of file.split('\n').entries()) {
    const source = { path, line: index + 1 };
    const line = full.replace(/#.*/s, '');
    if (cellsOf(line.trim()).length === 0 || /^\s*sep=.?\s*$/.test(line)) continue;
    const found = header && rows.length > 0 ? undefined : parseHeader(line, source);
    if (found === undefined) rows.push(readRow(line, source, header, rows.length));
    else aboveHeader.push(...rows.splice(0));
    header = found ?? header;
  }
  rejectTitle(aboveHeader.find((row) => mayBeNode(row, rows)) ?? findTitle(rows, header));
  return rows;
}

function mayBeNode({ cells }: ReplicaRow, nodes: readonly ReplicaRow[]): boolean {
  const words = cells.flatMap((cell) => cell.split(/\s+/));
  const hasPort = words.length > 2 && words.some((word) => Number.parseInt(word, 10) >= lowPortEnd);
  const mayHaveYear =
    !isHost(cells[1]) &&
    !nodes.some((node) => node.cells[1] === cells[1] || /^2\d{3}$/.test(node.cells[2] ?? ''));
  const mayBePort = (cell: string) =>
    /^\d+$/.test(cell) && !(mayHaveYear && yearPattern.test(cell));
  return hasPort || cells.slice(2).some(mayBePort) || cells.some((cell) => ipv4.test(cell));
}

/** Whether a cell is clearly a host, and not a name or a word. */
function isHost(cell = ''): boolean {
  return /[.:]|^localhost$/.test(cell);
}

/**
 * A row such as `Production nodes 2027`: two words and a year or a count, in a file whose other
 * rows have neither that host nor such a low port.
 */
function findTitle(rows: readonly ReplicaRow[], header?: Header): ReplicaRow | undefined {
  const hasLowPort = ({ cells }: ReplicaRow) => Number(cells[2]) < lowPortEnd;
  // Below a header, a row that is split into cells is a node.
  const isPhrase = ({ text }: ReplicaRow) =>
    /^[^\s,;]+ +(?!localhost )\w+ +\d+[\s,;]*$/.test(header ? text : cellsOf(text).join(' '));
  const suspects = rows.filter(hasLowPort);
  const hosts = rows.flatMap((row) => (hasLowPort(row) ? [] : [row.cells[1]]));
  if (hosts.length === 0 || !suspects.every(isPhrase)) return undefined;
  return suspects.find(({ cells }) => !hosts.includes(cells[1]));
}

function rejectTitle(row: ReplicaRow | undefined): void {
  if (row === undefined) return;
  const fix = 'Start a title with #. Write a node as "name host:port", below any header.';
  throw errorAt(row.source, `${quote(row.text)} may be a title or a node. ${fix}`);
}

function readRow(line: string, source: SourceLine, header?: Header, position = 0): ReplicaRow {
  const { columns, zoneColumn = -1, line: headerLine = '' } = header ?? {};
  const untrimmed = header ? markBlank(headerLine, withoutRemarks(line, source, header)) : line;
  const text = untrimmed.trim();
  const tabbed = text.split('\t');
  const isAligned = headerLine.trim().includes('\t\t');
  const hasEmptyCell = columns && !isAligned && skipsOptionalCell(tabbed, columns, zoneColumn);
  const { zone, rest } = splitZone(cellsOf(hasEmptyCell ? tabbed.join() : text), zoneColumn);
  if (hasAmbiguousBlank(headerLine, untrimmed, zone)) {
    const fix = 'Separate the cells of this row with commas, and leave the blank cell empty.';
    throw errorAt(source, `either the zone or the peer port may be blank. ${fix}`);
  }
  if (zoneColumn === 0 && zone && rest.length === 1 && columns?.length !== 1 && /^\s/.test(line))
    throw errorAt(source, 'the zone may be blank. Separate the cells of this row with commas.');
  if (columns?.length === 3 && rest.length === 3 && /peer/i.test(headerLine))
    throw errorAt(source, 'a peer-port column needs the columns name, host and port as well.');
  const ordered = columns === undefined ? rest : inStandardOrder(rest, columns, text, source);
  return { source, text, zone, cells: splitAddress(ordered, position) };
}

/** Remarks may contain any separator, so the row is cut at the header's own. */
function withoutRemarks(line: string, source: SourceLine, header: Header): string {
  const column = header.remarksColumn;
  if (column === -1) return line;
  const cells = line.split(/[,;]/.exec(header.line)?.[0] ?? '\t');
  const remarks = cells.slice(column).join('\n');
  const unquoted = remarks.replace(/"([^"]*)"/g, (_all, text) => text.replaceAll('\n', ' '));
  // Two tabs in a row may only align the columns, and so push a cell into the remarks.
  const mayBeShifted = !/[,;]/.test(header.line) && /\t\t.*\S/.test(line);
  if ((mayBeShifted && /^[\w.-]+\s*$/m.test(remarks)) || /^\s*\d+\s*$|\bzone=/im.test(unquoted)) {
    throw errorAt(source, 'the remark may be a peer port or a zone. Start a remark with #.');
  }
  // Commas keep the position of an empty cell.
  return cells.slice(0, column).join();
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
  source: SourceLine,
): readonly string[] {
  // The short forms, such as `name host:port`, do not follow a header.
  if (cells.length !== columns.length && Math.min(cells.length, columns.length) < 3) return cells;
  const [, , , peerColumn] = columns;
  // Between spaces or tabs, an empty cell leaves no trace. Only the peer port may be empty.
  const isOmitted = peerColumn !== undefined && cells.length === 3 && !emptyCellPattern.test(text);
  const all = isOmitted ? cells.toSpliced(peerColumn, 0, '') : cells;
  const ordered = [...columns.map((column) => all[column] ?? ''), ...all.slice(columns.length)];
  const looksStandard = isHost(cells[1]) && /^\d+$/.test(cells[2] ?? '');
  if (cells.length !== columns.length && looksStandard && !isHost(ordered[1])) {
    const fix = 'Give the row one cell for each column, in the order of the header.';
    throw errorAt(source, `${quote(text)} does not seem to follow the header. ${fix}`);
  }
  return withoutPadding(ordered);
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

/** `undefined` if the line is not a header. */
function parseHeader(line: string, source: SourceLine): Header | undefined {
  const text = line.trim();
  const all = cellsOf(text);
  // Between spaces or aligning tabs, nothing shows where a remark begins.
  const hasRemarks = remarksTitle.test(all.at(-1) ?? '') && /[,;]|^\S+(\t\S+)+$/.test(text);
  const remarksColumn = hasRemarks ? all.length - 1 : -1;
  const zoneColumn = all.findIndex((cell) => /^zone$/i.test(cell));
  const cells = without(without(all, remarksColumn), zoneColumn);
  const words = cells.map((cell) => cell.toLowerCase().replace(/[-_:\s]/g, ''));
  const columns = titles
    .map((title) => words.findIndex((word) => title.test(word)))
    .filter((column) => column !== -1);
  const unknown = cells.find((_cell, column) => !columns.includes(column));
  if (columns.length < (unknown === undefined ? 1 : 3)) return undefined;
  if (unknown === undefined) return { line, columns, zoneColumn, remarksColumn };
  // The column could be a misspelled peer port, so it is not skipped.
  const fix = 'use name, host, port, peer-port and zone, and start remarks with #.';
  throw errorAt(source, `unknown column ${quote(unknown)}; ${fix}`);
}

function splitAddress(cells: readonly string[], position: number): readonly string[] {
  const [name = '', address = '', ...rest] =
    cells.length === 1 ? [`replica${position}`, ...cells] : cells;
  // In `name host:1 2` the second number could be the client port or the peer port.
  if (rest.length > 0) return cells;
  return [name, ...(hostPortPattern.exec(address)?.slice(1) ?? [address])];
}
