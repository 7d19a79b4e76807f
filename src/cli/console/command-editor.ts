/**
 * Edits commands on a terminal. Readline edits the current line, but it treats control characters
 * as keys and redraws a whole line for each of them. Therefore only short, printable pastes reach
 * it. Other pasted text goes to `PendingInput` unchanged, and the screen shows an abbreviated copy.
 */
import { createInterface, type Interface } from 'node:readline';
import type { Clock } from '../../runtime/clock.ts';
import { visible } from '../framework/terminal.ts';
import { addToHistory, historyLengthMax, historyPath, readHistory } from './console-history.ts';
import { commandMatcher, completeLine } from './console-line.ts';
import type { ConsoleSession } from './console-session.ts';
import { HistorySearch } from './history-search.ts';
import { PendingInput, type Submission } from './pending-input.ts';
import { editingKey, keyPattern, TypedKeys } from './typed-keys.ts';

/** Receives the results of editing. */
export interface EditorListener {
  onSubmit(submission: Submission): void;
  /** Ctrl-C was pressed. @returns whether a running command was interrupted. */
  onInterrupt(): boolean;
  onClose(): void;
}

/** Moves to the start of the row, and erases the screen from there. */
export const eraseLine = '\r\u001b[J';
const continuationPrompt = '... ';
const searchKey = '\u0012';
const eraseKey = '\u0015';
const editableLengthMax = 4_096;
const shownLinesMax = 100;
const shownLengthMax = 200;

/** A line editor with history, completion and values of several lines. */
export class CommandEditor {
  readonly #session: ConsoleSession;
  readonly #output: NodeJS.WriteStream;
  readonly #listener: EditorListener;
  readonly #historyPath = historyPath(process.env);
  readonly #keys: TypedKeys;
  readonly #lines: Interface;
  #history = readHistory(this.#historyPath);
  /** Readline adds every line to this array, so it is reset to whole commands after each line. */
  readonly #readlineHistory = [...this.#history];
  readonly #isCommand: (line: string) => boolean;
  #pending: PendingInput;
  /** Set by the history search and the pager. Returns `true` to consume a key. */
  #intercept: ((key: string) => boolean) | undefined;
  #isClosed = false;

  constructor(
    clock: Clock,
    session: ConsoleSession,
    output: NodeJS.WriteStream,
    listener: EditorListener,
  ) {
    this.#session = session;
    this.#output = output;
    this.#listener = listener;
    this.#isCommand = commandMatcher(session);
    this.#pending = new PendingInput(this.#isCommand);
    this.#keys = new TypedKeys(
      clock,
      { input: process.stdin, output },
      {
        onKey: (key) => this.#onKey(key),
        onPaste: (text, isMarked) => this.#onPaste(text, isMarked),
        onInvalidText: () => {
          this.#pending.doubt = 'the input is not UTF-8';
        },
        onEnd: () => this.close(),
      },
    );
    this.#lines = createInterface({
      input: this.#keys,
      output,
      terminal: true,
      history: this.#readlineHistory,
      historySize: historyLengthMax,
      completer: (line: string) => completeLine(session, line),
    });
    this.#lines.on('line', (line) => this.#onLine(line));
    this.#lines.on('SIGINT', () => listener.onInterrupt() || this.#discard());
    this.#lines.on('close', () => {
      this.#isClosed = true;
      if (!this.#pending.isEmpty) output.write('\nthe unfinished input was discarded.\n');
      listener.onClose();
    });
  }

  showPrompt(): void {
    if (this.#isClosed) return;
    this.#lines.setPrompt(this.#prompt + abbreviate(this.#pending.lineStart));
    this.#lines.prompt(true);
  }

  /** Adds a command to the history, unless readline could not edit it. */
  remember(command: string): void {
    if (!isEditable(command)) return;
    addToHistory(this.#historyPath, command);
    this.#history = [...new Set([command, ...this.#history])].slice(0, historyLengthMax);
    this.#resetReadlineHistory();
  }

  /** Waits for a key, which is not edited or echoed. */
  readKey(): Promise<string> {
    return new Promise((resolve) => {
      this.#intercept = (key) => {
        this.#intercept = undefined;
        resolve(key);
        return true;
      };
    });
  }

  close(): void {
    if (!this.#isClosed) this.#lines.close();
  }

  get #prompt(): string {
    return this.#pending.isContinued ? continuationPrompt : this.#session.prompt;
  }

  get #beforeCursor(): string {
    return this.#lines.line.slice(0, this.#lines.cursor);
  }

  #onKey(key: string): void {
    if (this.#intercept?.(key) || this.#isClosed) return;
    if (key === searchKey) this.#search();
    else if (key === '\t' && this.#pending.isOpenAfter(this.#beforeCursor)) this.#insert(key);
    else if (key === eraseKey && this.#pending.lineStart !== '') this.#discard();
    else this.#keys.forward(key);
  }

  #onPaste(text: string, isMarked: boolean): void {
    if (this.#intercept === undefined)
      this.#paste(isMarked ? text : this.#takeEditingKeys(text), isMarked);
    else if (isMarked || !isOneLine(text)) this.#intercept(text);
    else for (const key of text.match(keyPattern) ?? []) this.#onKey(key);
  }

  #paste(text: string, isMarked: boolean): void {
    if (text === '' || this.#isClosed) return;
    const pending = this.#pending;
    pending.isMarked ||= isMarked;
    const isInCommand = pending.isContinued || /\S\s/.test(pending.lineStart + this.#beforeCursor);
    // An unmarked burst may also be the rest of an earlier one, or begin with a pressed Enter.
    const isNewPaste = isMarked || (pending.isEmpty && !text.startsWith('\n'));
    if (isInCommand && isNewPaste && !isOneLine(text)) pending.isOneCommand = true;
    const endsLine = text.endsWith('\n');
    this.#insert(endsLine ? text.slice(0, -1) : text);
    if (!endsLine) return;
    const isEnter = !isMarked && text === '\n';
    if (!isEnter && pending.isOpenAfter(this.#beforeCursor)) this.#insert('\n');
    // A copied value often ends with a line break, but the user may still want to add flags.
    else if (!(isMarked && isInCommand)) this.#keys.forward('\n');
  }

  /**
   * Fast typing over a slow link looks like an unmarked paste. Handles the editing keys in such
   * text, unless they may be part of a value. @returns the text that remains.
   */
  #takeEditingKeys(text: string): string {
    let rest = text;
    for (let key = editingKey.exec(rest); key !== null; key = editingKey.exec(rest)) {
      const typed = rest.slice(0, key.index);
      // A burst may begin with a pressed key, but a form feed or vertical tab there is also text.
      const mayBeText = typed !== '' || /\s/.test(key[0]);
      const isInValue = mayBeText && this.#pending.isOpenAfter(this.#beforeCursor + typed);
      if (isInValue || !isOneLine(typed) || text.length > editableLengthMax) {
        this.#pending.doubt = 'the input has control characters that may be key presses';
        break;
      }
      this.#paste(typed, false);
      this.#onKey(key[0]);
      rest = rest.slice(key.index + key[0].length);
      if (this.#intercept === undefined) continue;
      this.#onPaste(rest, false);
      return '';
    }
    return rest;
  }

  /** Inserts text at the cursor. Its line breaks end lines, but submit nothing. */
  #insert(text: string): void {
    if (isEditable(text)) return this.#lines.write(text);
    const pending = this.#pending;
    const lines = (this.#beforeCursor + text).split('\n');
    const last = lines.pop() ?? '';
    const afterCursor = this.#lines.line.slice(this.#lines.cursor);
    this.#setLine('');
    this.#lines.setPrompt('');
    this.#lines.prompt();
    for (const [index, line] of lines.entries()) {
      if (index < shownLinesMax) {
        this.#output.write(`${this.#prompt}${abbreviate(pending.lineStart + line)}\n`);
      }
      pending.endLine(line);
    }
    const hidden = lines.length - shownLinesMax;
    if (hidden > 0) this.#output.write(`(${hidden} more lines)\n`);
    if (!isEditable(last)) pending.lineStart += last;
    this.#setLine(afterCursor);
    this.showPrompt();
    if (isEditable(last)) this.#lines.write(last);
  }

  /** Replaces readline's line, with the cursor at its start. */
  #setLine(line: string): void {
    Object.assign(this.#lines, { line, cursor: 0 });
  }

  #onLine(line: string): void {
    const pending = this.#pending;
    pending.endLine(line);
    this.#resetReadlineHistory();
    if (pending.isContinued) return this.showPrompt();
    this.#pending = new PendingInput(this.#isCommand);
    this.#lines.setPrompt(this.#prompt);
    const submission = pending.toSubmission();
    if (submission.problem !== undefined) this.#session.say(submission.problem);
    this.#listener.onSubmit(submission);
  }

  #resetReadlineHistory(): void {
    this.#readlineHistory.splice(0, Number.POSITIVE_INFINITY, ...this.#history);
  }

  /** Discards everything that was typed or pasted, and shows a new prompt. */
  #discard(): void {
    const wasEmpty = this.#lines.line === '' && this.#pending.isEmpty;
    if (wasEmpty) this.#output.write('\n(to quit, press Ctrl-D or type exit)');
    // Readline moves up to the first row of a wrapped line before it draws the prompt.
    this.#output.write('\n'.repeat(this.#lines.getCursorPos().rows + 1));
    this.#pending = new PendingInput(this.#isCommand);
    this.#setLine('');
    this.showPrompt();
  }

  #search(): void {
    const search = new HistorySearch(this.#history);
    this.#output.write(`${eraseLine}${search.shown}`);
    this.#intercept = (key) => {
      if (search.press(key)) {
        this.#output.write(`${eraseLine}${search.shown}`);
        return true;
      }
      this.#intercept = undefined;
      this.#output.write(eraseLine);
      this.#setLine('');
      this.showPrompt();
      this.#lines.write(search.found ?? '');
      return key === '\u001b';
    };
  }
}

/** Whether text has no line break, except at its end. */
function isOneLine(text: string): boolean {
  return !text.slice(0, -1).includes('\n');
}

function isEditable(text: string): boolean {
  return text.length <= editableLengthMax && !/[\p{Cc}\u2028\u2029]/u.test(text);
}

function abbreviate(line: string): string {
  if (line.length <= shownLengthMax) return visible(line);
  const [start, end] = [line.slice(0, shownLengthMax / 4), line.slice(-shownLengthMax / 4)];
  return visible(`${start}…(${line.length} characters)…${end}`);
}
