/**
 * Groups lines into commands. A command ends with its line, unless the line ends inside quotes or
 * inside a JSON object or array. Each line is scanned once, so long values take linear time. Pure.
 */

/** Collects the lines of one command at a time. */
export class CommandSplitter {
  readonly #lines: string[] = [];
  #nesting: Nesting = outsideValue;

  /** The kind of value that the collected lines leave open, if any. */
  get openValue(): 'quote' | 'json' | undefined {
    if (this.#nesting.depth > 0) return 'json';
    return this.#nesting.quote === undefined ? undefined : 'quote';
  }

  /** Adds a line. @returns the command, if this line completes it. */
  add(line: string): string | undefined {
    this.#lines.push(line);
    this.#nesting = scan(line, this.#nesting);
    return isOpen(this.#nesting) ? undefined : this.takeLines().join('\n');
  }

  /** Whether a value would be open after this start of the next line. */
  isOpenAfter(text: string): boolean {
    return isOpen(scan(text, this.#nesting));
  }

  /** Returns the collected lines, and starts a new command. */
  takeLines(): readonly string[] {
    this.#nesting = outsideValue;
    return this.#lines.splice(0);
  }
}

/** Whether a line is blank or a comment. */
export function isIgnored(line: string): boolean {
  return /^\s*(#|$)/.test(line);
}

/** The end of the brackets that open at `start`, or `undefined` if they do not close. */
export function bracketsEnd(text: string, start: number): number | undefined {
  const { end, nesting } = scanValue(text, start, outsideValue);
  return isOpen(nesting) ? undefined : end;
}

/** Whether the text at `start` begins like a JSON object or array, unlike `{name` or `[draft`. */
export function opensJson(text: string, start: number): boolean {
  jsonStart.lastIndex = start;
  return jsonStart.test(text);
}

const jsonStart = /\{\s*(?:["}]|$)|\[\s*(?:["{[\]\d-]|true|false|null|$)|[{[][^\S\n]*\n/y;

interface Nesting {
  readonly quote: string | undefined;
  /** The number of unclosed JSON brackets. */
  readonly depth: number;
}

const outsideValue: Nesting = { quote: undefined, depth: 0 };

function isOpen({ quote, depth }: Nesting): boolean {
  return quote !== undefined || depth > 0;
}

/** The nesting at the end of a line. Only the start of a word can open a value. */
function scan(line: string, before: Nesting): Nesting {
  if (!isOpen(before) && isIgnored(line)) return before;
  let { end, nesting } = isOpen(before) ? scanValue(line, 0, before) : { end: 0, nesting: before };
  for (const { index } of line.matchAll(/(?<!\S)["'{[]/g)) {
    const isQuote = line[index] === '"' || line[index] === "'";
    if (index < end || !(isQuote || opensJson(line, index))) continue;
    ({ end, nesting } = scanValue(line, index, outsideValue));
  }
  return nesting;
}

/** Scans to the end of one value, or to the end of the text if the value stays open. */
function scanValue(
  text: string,
  start: number,
  before: Nesting,
): { readonly end: number; readonly nesting: Nesting } {
  let nesting = before;
  for (let at = start; at < text.length; at++) {
    if (text[at] === '\\' && nesting.quote === '"') at++;
    else nesting = nestingAfter(text[at], nesting);
    if (!isOpen(nesting)) return { end: at + 1, nesting };
  }
  return { end: text.length, nesting };
}

function nestingAfter(character: string | undefined, nesting: Nesting): Nesting {
  const { quote, depth } = nesting;
  if (quote !== undefined) return character === quote ? { quote: undefined, depth } : nesting;
  if (character === '"' || (character === "'" && depth === 0)) return { quote: character, depth };
  if (character === '{' || character === '[') return { quote, depth: depth + 1 };
  if (character === '}' || character === ']') return { quote, depth: depth - 1 };
  return nesting;
}
