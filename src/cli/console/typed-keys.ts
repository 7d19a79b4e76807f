/**
 * Separates a terminal's input into key presses and pastes. Terminals that support bracketed paste
 * mark a paste with escape sequences. On other terminals, input that arrives faster than a person
 * types is an unmarked paste. CR, LF and CRLF all become LF: terminals rewrite pasted line breaks.
 */
import { Readable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import type { Clock, Timer } from '../../runtime/clock.ts';

/** Receives a terminal's input, in order. */
export interface InputListener {
  onKey(key: string): void;
  onPaste(text: string, isMarked: boolean): void;
  /** Bytes arrived that are not UTF-8. The next key or paste has U+FFFD in their place. */
  onInvalidText(): void;
  onEnd(): void;
}

const escapeKey = '\u001b';
const pasteStart = `${escapeKey}[200~`;
const pasteEnd = `${escapeKey}[201~`;
/** Keys that follow each other faster than key repeat start a burst of input. */
const keyIntervalMsMin = 10;
/** A pause of this length ends a burst of input. */
const burstGapMs = 50;
/** How long the rest of an escape sequence may take, as in readline. */
const escapeTimeoutMs = 500;

/** An escape sequence, for example of an arrow key, or a single character. */
export const keyPattern = new RegExp(`${escapeKey}(?:\\[[0-9;?]*[@-~]|O.)|.`, 'gsu');
/** The cursor keys, Backspace, and the control keys that edit or end a line. */
export const editingKey = new RegExp(
  `${escapeKey}(?:[[O][0-9;]*[A-DFH~]|[bdf])|[\u0001-\u0006\b\v\f\u000e\u0010\u0012\u0015\u0017\u007f]`,
);
const unfinishedEscape = new RegExp(`${escapeKey}(?:\\[[0-9;]*|O)?$`);

/** Reads a terminal. As readline's input stream, it carries only the keys passed to `forward`. */
export class TypedKeys extends Readable {
  readonly #clock: Clock;
  readonly #source: NodeJS.ReadStream;
  readonly #output: NodeJS.WritableStream;
  readonly #listener: InputListener;
  readonly #decoder = new StringDecoder('utf8');
  readonly #validator = new TextDecoder('utf-8', { fatal: true });
  #lastReadMs = Number.NEGATIVE_INFINITY;
  #burst = '';
  #followsReturn = false;
  #timer: Timer | undefined;

  constructor(
    clock: Clock,
    terminal: { readonly input: NodeJS.ReadStream; readonly output: NodeJS.WritableStream },
    listener: InputListener,
  ) {
    super();
    this.#clock = clock;
    this.#source = terminal.input;
    this.#output = terminal.output;
    this.#listener = listener;
    this.#source.on('data', (bytes: Buffer) => this.#onRead(this.#decode(bytes)));
    this.#source.on('end', () => listener.onEnd());
  }

  override _read(): void {
    this.#source.resume();
  }

  /** Passes a key to readline, which handles it before this method returns. */
  forward(key: string): void {
    this.emit('data', key === '\n' ? '\r' : key);
  }

  /** Called by readline when it takes over or releases the terminal. Switches bracketed paste too. */
  setRawMode(isRaw: boolean): void {
    if (process.env['TERM'] !== 'dumb')
      this.#output.write(`${escapeKey}[?2004${isRaw ? 'h' : 'l'}`);
    this.#source.setRawMode(isRaw);
  }

  #decode(bytes: Buffer): string {
    try {
      this.#validator.decode(bytes, { stream: true });
    } catch {
      this.#listener.onInvalidText();
    }
    return this.#decoder.write(bytes);
  }

  #onRead(read: string): void {
    const text = read.replace(this.#followsReturn ? /^\n/ : /^/, '').replace(/\r\n?/g, '\n');
    this.#followsReturn = read.endsWith('\r');
    const sinceLastReadMs = this.#clock.monotonicMs() - this.#lastReadMs;
    this.#lastReadMs = this.#clock.monotonicMs();
    if (text === '') return;
    const [firstKey] = text.slice(0, 16).match(keyPattern) ?? [];
    const isKey = text === firstKey && text !== escapeKey && text !== pasteStart;
    const isTyped = this.#burst === '' && sinceLastReadMs >= keyIntervalMsMin;
    if (isKey && isTyped) return this.#listener.onKey(text);
    this.#burst += text;
    this.#timer?.cancel();
    const isUnfinished = unfinishedEscape.test(this.#burst.length < 16 ? this.#burst : text);
    this.#timer = this.#clock.schedule(isUnfinished ? escapeTimeoutMs : burstGapMs, () => {
      // A stalled process runs its timers before it reads the input that has arrived meanwhile.
      this.#timer = this.#clock.schedule(0, () => this.#endBurst());
    });
  }

  #endBurst(): void {
    const burst = this.#burst;
    const isUnclosed = burst.lastIndexOf(pasteStart) > burst.lastIndexOf(pasteEnd);
    const lastKey = burst.slice(-1);
    if (isUnclosed && lastKey !== '\u0003' && lastKey !== '\u0004') return;
    this.#burst = '';
    if (isUnclosed) return this.#listener.onKey(lastKey);
    const [unmarked = '', ...parts] = burst.split(pasteStart);
    this.#emitUnmarked(unmarked);
    // Pasted text may itself contain markers, so a paste extends to the last end marker of a part.
    let pasted = '';
    for (const part of parts) {
      const end = part.lastIndexOf(pasteEnd);
      pasted += end === -1 ? part + pasteStart : part.slice(0, end);
      if (end === -1) continue;
      this.#listener.onPaste(pasted, true);
      pasted = '';
      this.#emitUnmarked(part.slice(end + pasteEnd.length));
    }
  }

  /** A final Tab, Escape, Ctrl-C or Ctrl-D was pressed rather than pasted. */
  #emitUnmarked(text: string): void {
    const lastKey = text.slice(-1);
    const isPressed = ['\t', escapeKey, '\u0003', '\u0004'].includes(lastKey) || text === '\n';
    const pasted = isPressed ? text.slice(0, -1) : text;
    if (pasted !== '') this.#listener.onPaste(pasted, false);
    if (isPressed) this.#listener.onKey(lastKey);
  }
}
