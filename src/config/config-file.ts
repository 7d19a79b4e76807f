/**
 * Parses the `--config` file: a flat JSON object whose keys are flag names. Members are read one at a
 * time, because `JSON.parse` on the whole file hides duplicate keys, gives no line numbers and quotes
 * the surrounding text, which may be an API token, in its errors.
 */
import { quote } from '../base/quote.ts';
import { errorAt, type SourceLine } from './source-line.ts';

type Scalar = string | number | boolean;

/** One member of the config file. */
export interface ConfigEntry {
  readonly key: string;
  readonly value: Scalar | readonly Scalar[];
  readonly source: SourceLine;
}

/** A string, a punctuation mark, a line break, or a bare word such as a number. */
const tokenPattern = /"(?:[^"\\\n]|\\.)*"?|[{}[\]:,\n]|[^\s{}[\]:,"]+/g;

/** @throws QuorateError CONFIGURATION naming the file and line. */
export function parseConfig(text: string, path: string): readonly ConfigEntry[] {
  const tokens = new JsonTokens(text, path);
  tokens.expect('{', 'a JSON object, such as {"server": "127.0.0.1:9090"}');
  const entries = tokens.sequence('}', (): ConfigEntry => {
    const { source } = tokens;
    const key = String(tokens.scalar('a key in double quotes'));
    tokens.expect(':', `a colon after ${quote(key)}`);
    const scalar = (): Scalar =>
      tokens.scalar(`a JSON string, a number, true or false for ${quote(key)}`);
    return { key, value: tokens.accept('[') ? tokens.sequence(']', scalar) : scalar(), source };
  });
  tokens.expect('', 'the end of the file');
  return entries;
}

class JsonTokens {
  readonly #matches: Iterator<RegExpMatchArray, undefined>;
  readonly #path: string;
  #line = 1;
  /** Empty at the end of the file. */
  #current = '';

  constructor(text: string, path: string) {
    this.#matches = text.trimEnd().matchAll(tokenPattern);
    this.#path = path;
    this.#advance();
  }

  get source(): SourceLine {
    return { path: this.#path, line: this.#line };
  }

  accept(token: string): boolean {
    if (this.#current !== token) return false;
    this.#advance();
    return true;
  }

  expect(token: string, expected: string): void {
    if (!this.accept(token)) throw this.#unexpected(expected);
  }

  /** Reads comma-separated items through the closing bracket. A trailing comma is allowed. */
  sequence<Item>(closing: string, readItem: () => Item): Item[] {
    const items: Item[] = [];
    while (!this.accept(closing)) {
      items.push(readItem());
      if (this.#current !== closing) this.expect(',', `a comma or ${closing}`);
    }
    return items;
  }

  scalar(expected: string): Scalar {
    const value = parseScalar(this.#current);
    if (value === undefined) throw this.#unexpected(expected);
    this.#advance();
    return value;
  }

  #unexpected(expected: string): Error {
    const isComment = /^[\w.]*(\/[/*]|#)/.test(this.#current);
    return errorAt(
      this.source,
      isComment ? 'comments are not allowed in JSON' : `expected ${expected}`,
    );
  }

  #advance(): void {
    do {
      if (this.#current === '\n') this.#line++;
      this.#current = this.#matches.next().value?.[0] ?? '';
    } while (this.#current === '\n');
  }
}

function parseScalar(token: string): Scalar | undefined {
  try {
    return (JSON.parse(token) as Scalar | null) ?? undefined;
  } catch {
    return undefined;
  }
}
