/**
 * Reads .env and Java .properties files. The last assignment of a name wins, so they are not
 * streamed. Variables are not expanded.
 *
 * The libraries get one statement at a time, because they report no line numbers, and dotenv skips
 * the lines that it does not understand.
 */
import { parse } from 'dotenv';
import { getProperties } from 'properties-file';
import { decodeText } from '../../../base/bytes.ts';
import {
  type ImportItem,
  itemOf,
  newEntry,
  notUtf8Error,
  type ReadContext,
  type Reading,
  UnreadableInput,
} from './import-item.ts';

type Assignment = readonly [name: string, text: string];

/** A line that is neither blank nor a comment, with the lines that a backslash continues. */
const property = /^[ \t\f]*(?=[^#! \t\f\r\n])(?:[^\\\r\n]+|\\\r?\n|\\[\s\S]?)*/gm;

/** @throws UnreadableInput naming the line, if the file is not UTF-8 or has a malformed `\u`. */
export function readProperties(bytes: Buffer): Iterable<ImportItem> {
  return readStatements(bytes, property, (text, line) => {
    try {
      // Without the line feed, the library would take a leading U+FEFF for a byte order mark.
      return Object.entries(getProperties(`\n${text}`))[0] ?? ['', ''];
    } catch {
      throw new UnreadableInput(
        `line ${line}: \\u needs four hex digits (write a backslash as \\\\)`,
      );
    }
  });
}

const envReadings: readonly Reading[] = [
  ["it is for Node.js's dotenv, which decodes only \\n and \\r", { format: 'env' }],
  [
    'it is for python-dotenv, which also decodes \\\', \\", \\\\ and \\t',
    { format: 'python-dotenv' },
  ],
];

export const assignmentReadings: readonly Reading[] = [
  ...envReadings,
  ['it has Java properties', { format: 'properties' }],
];

/** The start of an assignment in a .env file, up to its value. */
const envName = /^[ \t]*(?:export[ \t]+)?([\w.:/-]+)[ \t]*=[ \t]*/;
const envTail = /[ \t]*(?:#.*)?$/;
const doubleQuoted = /"[^"\\]*(?:\\[\s\S][^"\\]*)*"/.source;
/** In dotenv, a backslash escapes a single quote or backtick if a later one can end the value. */
const nodeQuoted = /'[^']*(?:(?<=\\)'[^']*)*'|`[^`]*(?:(?<=\\)`[^`]*)*`/.source;
const pythonQuoted = /'[^'\\]*(?:\\[\s\S][^'\\]*)*'/.source;
/** A variable outside single quotes. A password hash starts like `$2a$`. */
const variable = /^(?!"?\$\d)(?:"[^"]*|(?!['"])[^#]*)\$[({A-Za-z_]/;
/** An escape that only python-dotenv decodes, or a Windows path in which both would decode `\n`. */
const disputedEscape = /^'.*\\[\\'].|^"(?:[A-Za-z]:\\|.*\\[^nr])/s;
const controls: Readonly<Record<string, string>> = {
  ...{ a: '\x07', b: '\b', f: '\f' },
  ...{ n: '\n', r: '\r', t: '\t', v: '\v' },
};

/** @throws UnreadableInput if the format is not named, and tools read a value differently. */
export function readEnv(bytes: Buffer, context: ReadContext): Iterable<ImportItem> {
  const isPython = context.format === 'python-dotenv';
  const quoted = `(${doubleQuoted}|${isPython ? pythonQuoted : nodeQuoted})${envTail.source}`;
  const quotedValue = new RegExp(`^${quoted}`);
  const statement = new RegExp(`${envName.source}${quoted}|^[ \t]*[^#\r\n \t].*`, 'gm');
  return readStatements(bytes, statement, (text, line) => {
    const [start = '', name] = envName.exec(text) ?? [];
    if (name === undefined) return otherLineProblem(text, line);
    const rest = text.slice(start.length);
    const inQuotes = quotedValue.exec(rest)?.[1];
    const problem = inQuotes === undefined && unquotedProblem(text, rest, line);
    if (problem) return problem;
    const value = inQuotes ?? rest;
    if (!context.isFormatNamed && (variable.test(value) || disputedEscape.test(value))) {
      throw new UnreadableInput(
        `line ${line} has a variable or an escape, which tools read differently. Write the value out in single quotes, or name the format, which expands no variable`,
        envReadings,
      );
    }
    if (isPython && inQuotes) return [name, unquoteAsPython(inQuotes)];
    return [name, parse(`VALUE=${value}`)['VALUE'] ?? ''];
  });
}

/** @throws UnreadableInput after an unclosed quote, because the next lines may be the rest of a secret. */
function unquotedProblem(statement: string, value: string, line: number): string | undefined {
  if (/^["'`]/.test(value))
    throw new UnreadableInput(`line ${line}: its quote is not closed, or is followed by more text`);
  if (!/^[^#]*[^#\s]#/.test(statement) && !/^#\S/.test(value)) return undefined;
  return 'its # may be a comment or part of the value (quote the value)';
}

/** Such a line may open a quote too, as in `declare -x pem="`. */
function otherLineProblem(statement: string, line: number): string {
  const withoutClosed = statement.replace(/[=:][ \t]*(?:".*?(?<!\\)"|'.*?'|`.*?`)/gs, '');
  const [, quote = ''] = /[=:][ \t]*(["'`])/.exec(withoutClosed) ?? [];
  return unquotedProblem('', quote, line) ?? 'it is not NAME=value';
}

function unquoteAsPython(quoted: string): string {
  const escapes = quoted.startsWith("'") ? /\\([\\'])/g : /\\([\\'"abfnrtv])/g;
  return quoted.slice(1, -1).replace(escapes, (_, letter: string) => controls[letter] ?? letter);
}

function endsLine(text: string, at: number): boolean {
  return text[at] === '\n' || (text[at] === '\r' && text[at + 1] !== '\n');
}

/**
 * Yields the invalid statements, and then the last assignment of each name, in the order of their lines.
 *
 * @param statement matches neither comments nor blank lines, which therefore take no memory.
 * @param read returns the assignment, or the reason why the statement is invalid.
 */
function* readStatements(
  bytes: Buffer,
  statement: RegExp,
  read: (text: string, line: number) => Assignment | string,
): Iterable<ImportItem> {
  const last = new Map<string, { readonly line: number; readonly text: string }>();
  // Latin-1 preserves the bytes, so a comment may be in any encoding.
  const file = bytes.toString('latin1');
  let [line, counted] = [1, 0];
  for (const { 0: raw, index } of file.matchAll(statement)) {
    for (; counted < index; counted++) if (endsLine(file, counted)) line++;
    const text = decodeText(Buffer.from(raw.replace(/\r\n?/g, '\n'), 'latin1'));
    if (text === undefined) throw notUtf8Error(line);
    const found = read(text, line);
    if (typeof found === 'string') yield { line, problem: found };
    else last.set(found[0], { line, text: found[1] });
  }
  for (const [key, { line, text }] of [...last].sort(([, a], [, b]) => a.line - b.line))
    yield itemOf(line, key === '' ? 'it has no key' : newEntry(key, { kind: 'text', text }));
}
