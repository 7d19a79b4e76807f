/**
 * Finds the members of a JSON object or array without parsing them. Each member goes to JSON.parse
 * separately, which bounds the heap, gives errors a line number, and keeps long numbers exact.
 */
import { decodeText } from '../../../base/bytes.ts';
import type { Chunked } from './chunked.ts';
import type { ImportInput } from './import-input.ts';
import { notUtf8Error, type Reading, UnreadableInput } from './import-item.ts';
import { type FileLine, isWhitespace, lineFeed, linesOf, recordBytesMax } from './lines.ts';

/** The text of a JSON value, and the line on which it starts. */
export interface JsonText {
  readonly bytes: Buffer;
  readonly line: number;
}

export interface JsonMember extends JsonText {
  /** Empty for an array element. */
  readonly name: string;
}

export const documentMebibytesMax = 256;
export const asSequence: Reading = ['each top-level value is a record', { format: 'jsonl' }];

/** @throws UnreadableInput naming the line, if the text is not one object or array. */
export function* membersOf(text: JsonText): Generator<JsonMember> {
  const scanner = new Scanner(text);
  const isArray = scanner.accept('[');
  if (!isArray) scanner.expect('{');
  const close = isArray ? ']' : '}';
  while (!scanner.accept(close)) {
    const name = isArray ? '' : scanner.name();
    yield { name, ...scanner.value() };
    if (scanner.peek() !== close) scanner.expect(',');
  }
  if (scanner.peek() !== '') throw scanner.error('the end of the document', [asSequence]);
}

/** The last member of an object with a name, as `JSON.parse` would choose. */
export function memberOf(object: JsonText, name: string): JsonText | undefined {
  let last: JsonText | undefined;
  for (const member of membersOf(object)) if (member.name === name) last = member;
  return last;
}

/** Splits a sequence of JSON values, as `jq` prints them. @throws UnreadableInput naming the line. */
export function* valuesOf(text: JsonText): Generator<JsonText> {
  const scanner = new Scanner(text);
  while (scanner.peek() !== '') yield scanner.value();
}

/** Splits JSON Lines. Values that start with a lone bracket are indented, and are read into memory. */
export async function* recordsOf(input: ImportInput): Chunked<Pick<FileLine, 'bytes' | 'number'>> {
  if (!/^\s*[[{][ \t]*[\r\n]/.test(input.head)) return yield* linesOf(input.chunks());
  const values = valuesOf({ bytes: await input.readAll(documentMebibytesMax), line: 1 });
  yield values.map(({ bytes, line }) => ({ bytes, number: line }));
}

/** Syntax that people expect JSON to allow, and that the parser's own message does not name. */
const mistakes: readonly (readonly [RegExp, string])[] = [
  [/(^|[:,[])\s*-?(NaN|Infinity)\b/, 'NaN and Infinity are not JSON: write null or a string'],
  [/\/[/*]|^#/, 'comments are not allowed'],
  [/^(```|~~~)/, 'a Markdown code fence is not allowed'],
  [/,\s*[\]}]|[\]}],\s*$/, 'remove the trailing comma'],
  [/'/, 'strings need double quotes'],
];

/** The common mistake near the start of invalid JSON, if it has one. */
export function mistakeIn(text: string): string | undefined {
  // Escapes go first, so that strings need no backtracking.
  const syntax = text
    .slice(0, 65_536)
    .replace(/\\./g, '')
    .replace(/"[^"]*("|$)/g, '""');
  return mistakes.find(([pattern]) => pattern.test(syntax))?.[1];
}

/** The first character of a JSON text, which tells its type. */
export function firstCharacter(text: JsonText): string {
  return new Scanner(text).peek();
}

const quote = 0x22;
const backslash = 0x5c;

class Scanner {
  readonly #bytes: Buffer;
  #line: number;
  #at = 0;

  constructor({ bytes, line }: JsonText) {
    this.#bytes = bytes;
    this.#line = line;
  }

  /** Skips whitespace and returns the next character; empty at the end. */
  peek(): string {
    while (isWhitespace(this.#bytes[this.#at]))
      if (this.#bytes[this.#at++] === lineFeed) this.#line++;
    const byte = this.#bytes[this.#at];
    return byte === undefined ? '' : String.fromCharCode(byte);
  }

  accept(character: string): boolean {
    const isNext = this.peek() === character;
    if (isNext) this.#at++;
    return isNext;
  }

  expect(character: string): void {
    if (!this.accept(character)) throw this.error(`"${character}"`);
  }

  name(): string {
    if (this.peek() !== '"') throw this.error('a name in double quotes');
    const text = decodeText(this.value().bytes.subarray(0, recordBytesMax));
    if (text === undefined) throw notUtf8Error(this.#line);
    this.expect(':');
    try {
      return JSON.parse(text) as string;
    } catch {
      throw this.error('a valid name');
    }
  }

  value(): JsonText {
    if (',]}'.includes(this.peek())) throw this.error('a value');
    const [start, line] = [this.#at, this.#line];
    let depth = 0;
    do {
      const character = this.peek();
      if (character === '') throw this.error('a closing bracket');
      this.#at++;
      if (character === '"') this.#skipString();
      else if (character === '{' || character === '[') depth++;
      else if (character === '}' || character === ']') depth--;
      else if (depth === 0) this.#skipLiteral();
    } while (depth > 0);
    return { bytes: this.#bytes.subarray(start, this.#at), line };
  }

  error(expected: string, readings: readonly Reading[] = []): UnreadableInput {
    const mistake = mistakeIn(this.#bytes.toString('latin1', this.#at, this.#at + 3));
    const cause = this.#at < this.#bytes.length ? 'invalid' : 'truncated';
    return new UnreadableInput(
      `line ${this.#line}: ${cause} JSON, ${mistake ?? `expected ${expected}`}`,
      mistake ? [] : readings,
    );
  }

  #skipString(): void {
    for (let byte = this.#bytes[this.#at++]; byte !== quote; byte = this.#bytes[this.#at++]) {
      if (byte === undefined || byte === lineFeed) throw this.error('a closing quote');
      if (byte === backslash) this.#at++;
    }
  }

  #skipLiteral(): void {
    while (/[\w.+-]/.test(String.fromCharCode(this.#bytes[this.#at] ?? 0))) this.#at++;
  }
}
