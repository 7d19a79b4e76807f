/**
 * Groups lines into commands. A command ends with its line, unless the line ends inside quotes or
 * with a valid prefix of a JSON object or array. A command on the next line ends unclosed JSON, so
 * that a line such as `put key {` fails alone. Pure.
 */
import { valueBytesMax } from '../../base/limits.ts';
import { quote as quoteInput } from '../../base/quote.ts';
import { usageError } from '../framework/exit-code.ts';
import { type JsonPrefix, scanJson } from './json-prefix.ts';

/** Indented JSON, escapes and hexadecimal can be much longer than the value that they encode. */
export const commandLengthMax = 16 * valueBytesMax;
/** A short line takes several times its length in memory, so lines are joined as they arrive. */
const linesPerBlock = 1_024;

/** The value that a line leaves open: its quote character, or the position within its JSON. */
type OpenValue = string | JsonPrefix | undefined;

/** Collects the lines of one command at a time. */
export class CommandSplitter {
  readonly #isCommand: (line: string) => boolean;
  readonly #keepsGoing: boolean;
  readonly #blocks: string[] = [];
  readonly #lines: string[] = [];
  /** The length of the current command, with a line feed after each line. */
  #length = 0;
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
    if (!this.isOpen || this.#isJsonContinued || this.isTooLong) return false;
    return typeof this.#open === 'object' || this.#keepsGoing;
  }

  /**
   * Adds a line, and yields the commands that it completes, including blank lines and comments. A
   * command that exceeds the limit is yielded at once, to be refused, and its other lines are dropped.
   */
  *add(line: string): Generator<string> {
    if (this.#startsCommand(line)) yield* this.flush();
    const wasTooLong = this.isTooLong;
    this.#isJsonContinued ||= typeof this.#open === 'object' && !isIgnored(line);
    this.#open = scan(line, this.#open);
    if (!wasTooLong) this.#collect(line);
    if (!this.isOpen) yield* this.flush();
    else if (this.isTooLong && !wasTooLong) yield this.#takeBlocks().join('\n');
  }

  /** Whether a value would be open after this start of the next line. */
  isOpenAfter(text: string): boolean {
    return scan(text, this.#startsCommand(text) ? undefined : this.#open) !== undefined;
  }

  /** Stops waiting for an open value to close, and yields the collected lines as commands. */
  *flush(): Generator<string> {
    const { isAmbiguous } = this;
    const blocks = this.#takeBlocks();
    this.#open = undefined;
    this.#isJsonContinued = false;
    this.#length = 0;
    if (!isAmbiguous) return yield* blocks.length === 0 ? [] : [blocks.join('\n')];
    for (const [index, block] of blocks.entries()) {
      const lines = block.split('\n');
      if (index === 0) yield lines.shift() ?? '';
      for (const line of lines) yield* this.add(line);
    }
    yield* this.flush();
  }

  /** Whether an open value has exceeded the limit. */
  get isTooLong(): boolean {
    return this.#length - 1 > commandLengthMax;
  }

  #collect(line: string): void {
    this.#length += line.length + 1;
    if (this.#lines.push(line) === linesPerBlock)
      this.#blocks.push(this.#lines.splice(0).join('\n'));
  }

  /** Whether a line shows that the open value was never meant to continue. Throws if it may be. */
  #startsCommand(line: string): boolean {
    const open = this.#open;
    if (typeof open === 'object') {
      const failed = new Uint8Array(line.length);
      return this.#isCommand(line) && scanJson(line, 0, failed, open).state === 'invalid';
    }
    const end = open !== undefined && this.isAmbiguous ? quoteEnd(line, 0, open) : undefined;
    if (end === undefined) return false;
    // Only the line with the next quote can tell: the lines before it may be text of any kind.
    const isFollowed = /\S/.test(line[end] ?? '');
    if (isFollowed || !(this.#isCommand(line) || isIgnored(line))) return isFollowed;
    const advice = 'close that quote, or omit --keep-going to store the lines as one value';
    const doubt = `${quoteInput(line)} may end a value, or follow an unclosed quote: ${advice}`;
    throw usageError(`${doubt}. Only the commands before that quote were run.`);
  }

  #takeBlocks(): readonly string[] {
    return [...this.#blocks.splice(0), ...this.#lines.splice(0)];
  }
}

/** Whether a line is blank or a comment. */
export function isIgnored(line: string): boolean {
  return /^\s*(#|$)/.test(line);
}

/** The value that is open at the end of a line. Only the start of a word can open a value. */
function scan(line: string, before: OpenValue): OpenValue {
  if (typeof before !== 'string' && isIgnored(line)) return before;
  const failed = new Uint8Array(line.length);
  const scanFrom = (start: number, from?: OpenValue) => scanValue(line, start, failed, from);
  let { end, open } = before === undefined ? { end: 0, open: before } : scanFrom(0, before);
  for (const { 0: opener, index } of line.matchAll(/(?<!\S)["'{[]/g)) {
    if (index < end) continue;
    const isQuote = opener === '"' || opener === "'";
    ({ end, open } = isQuote ? scanFrom(index + 1, opener) : scanFrom(index));
  }
  return open;
}

/** Scans to the end of one value. Without `before`, a bracket at `start` may open JSON. */
function scanValue(
  line: string,
  start: number,
  failed: Uint8Array,
  before?: OpenValue,
): { readonly end: number; readonly open: OpenValue } {
  if (typeof before === 'string') {
    const end = quoteEnd(line, start, before);
    return end === undefined ? { end: line.length, open: before } : { end, open: undefined };
  }
  const { end, state } = scanJson(line, start, failed, before);
  if (state !== 'invalid') return { end, open: state === 'closed' ? undefined : state };
  // On its first line, invalid JSON is ordinary text. On a later line, it ends the command.
  return { end: before === undefined ? start : line.length, open: undefined };
}

/** The position after the closing quote, if the line has one. */
export function quoteEnd(line: string, start: number, quote: string): number | undefined {
  for (let at = start; at < line.length; at++) {
    if (line[at] === quote) return at + 1;
    if (line[at] === '\\' && quote === '"') at++;
  }
  return undefined;
}
