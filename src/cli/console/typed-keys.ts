import { Readable } from 'node:stream';

/** Forwards key presses to readline, unless history search or the pager intercepts them. */
export class TypedKeys extends Readable {
  /** Returns `true` to consume a key before readline sees it. */
  intercept: (key: string) => boolean = () => false;
  readonly #source: NodeJS.ReadStream;

  constructor(source: NodeJS.ReadStream) {
    super({ encoding: 'utf8' });
    this.#source = source;
    source.setEncoding('utf8');
    source.on('data', (typed) => {
      for (const key of String(typed).match(keyPattern) ?? [])
        if (!this.intercept(key)) this.push(key);
    });
    source.on('end', () => this.push(null));
  }

  override _read(): void {
    this.#source.resume();
  }

  /** Called by readline, to receive keys one by one and without an echo. */
  setRawMode(isRaw: boolean): void {
    this.#source.setRawMode(isRaw);
  }
}

/** An escape sequence, for example of an arrow key, or a single character. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: keys begin with an escape
const keyPattern = /\u001b(?:\[[0-9;?]*[@-~]|O.)|./gsu;
