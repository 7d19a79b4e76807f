/**
 * Groups lines into commands. A command ends with its line, unless the line ends inside quotes or
 * with a valid prefix of a JSON object or array. A script may also store the text `{` with
 * `put key {`, so a command on the next line ends unclosed JSON. Pure.
 */
import { type JsonPrefix, scanJson } from './json-prefix.ts';

/** The value that a line leaves open: its quote character, or the position within its JSON. */
type OpenValue = string | JsonPrefix | undefined;

/** Collects the lines of one command at a time. */
export class CommandSplitter {
  readonly #isCommand: (line: string) => boolean;
  readonly #keepsGoing: boolean;
  readonly #lines: string[] = [];
  #open: OpenValue;
  /** Whether the collected lines include JSON of several lines, which must never run in parts. */
  #isJsonContinued = false;

  /** @param keepsGoing lets a line with an unclosed quote fail alone, so that later commands run. */
  constructor(isCommand: (line: string) => boolean, keepsGoing = false) {
    this.#isCommand = isCommand;
    this.#keepsGoing = keepsGoing;
  }

  /** Whether the collected lines leave a value open. */
  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Whether the collected lines may be separate commands instead of the start of a value. */
  get isAmbiguous(): boolean {
    if (!this.isOpen || this.#isJsonContinued) return false;
    return typeof this.#open === 'object' || this.#keepsGoing;
  }

  /** Adds a line. @returns the commands that it completes, including blank lines and comments. */
  add(line: string): readonly string[] {
    if (this.#startsCommand(line)) return [...this.flush(), ...this.add(line)];
    this.#isJsonContinued ||= typeof this.#open === 'object' && !isIgnored(line);
    this.#lines.push(line);
    this.#open = scan(line, this.#open);
    return this.isOpen ? [] : [this.#takeLines().join('\n')];
  }

  /** Whether a value would be open after this start of the next line. */
  isOpenAfter(text: string): boolean {
    return scan(text, this.#startsCommand(text) ? undefined : this.#open) !== undefined;
  }

  /** Stops waiting for the open value to close. @returns the collected lines as commands. */
  flush(): readonly string[] {
    if (!this.isOpen) return [];
    if (!this.isAmbiguous) return [this.#takeLines().join('\n')];
    const [first = '', ...others] = this.#takeLines();
    return [first, ...others.flatMap((line) => this.add(line)), ...this.flush()];
  }

  /** Whether a line shows that the open value was never meant to continue. */
  #startsCommand(line: string): boolean {
    const open = this.#open;
    if (typeof open === 'object') {
      return this.#isCommand(line) && scanJson(line, 0, open).state === 'invalid';
    }
    const end = open !== undefined && this.isAmbiguous ? quoteEnd(line, 0, open) : undefined;
    if (end === undefined) return false;
    // Only the line with the next quote can tell: the lines before it may be text of any kind.
    return this.#isCommand(line) || isIgnored(line) || /\S/.test(line[end] ?? '');
  }

  #takeLines(): readonly string[] {
    this.#open = undefined;
    this.#isJsonContinued = false;
    return this.#lines.splice(0);
  }
}

/** Whether a line is blank or a comment. */
export function isIgnored(line: string): boolean {
  return /^\s*(#|$)/.test(line);
}

/** The value that is open at the end of a line. Only the start of a word can open a value. */
function scan(line: string, before: OpenValue): OpenValue {
  if (typeof before !== 'string' && isIgnored(line)) return before;
  let { end, open } = before === undefined ? { end: 0, open: before } : scanValue(line, 0, before);
  for (const { 0: opener, index } of line.matchAll(/(?<!\S)["'{[]/g)) {
    if (index < end) continue;
    const isQuote = opener === '"' || opener === "'";
    ({ end, open } = isQuote ? scanValue(line, index + 1, opener) : scanValue(line, index));
  }
  return open;
}

/** Scans to the end of one value. Without `before`, a bracket at `start` may open JSON. */
function scanValue(
  line: string,
  start: number,
  before?: OpenValue,
): { readonly end: number; readonly open: OpenValue } {
  if (typeof before === 'string') {
    const end = quoteEnd(line, start, before);
    return end === undefined ? { end: line.length, open: before } : { end, open: undefined };
  }
  const { end, state } = scanJson(line, start, before);
  if (state !== 'invalid') return { end, open: state === 'closed' ? undefined : state };
  // On its first line, invalid JSON is ordinary text. On a later line, it ends the command.
  return { end: before === undefined ? start : line.length, open: undefined };
}

/** The position after the closing quote, if the line has one. */
function quoteEnd(line: string, start: number, quote: string): number | undefined {
  for (let at = start; at < line.length; at++) {
    if (line[at] === quote) return at + 1;
    if (line[at] === '\\' && quote === '"') at++;
  }
  return undefined;
}
