/**
 * The input that the prompt has received but not run: the earlier lines of a value or a paste, and
 * pasted text that readline cannot edit. A paste runs only if all of it consists of commands, so
 * the lines of a value that lacks its quotes neither run nor leave a truncated value behind. Pure.
 */
import { quote } from '../../base/quote.ts';
import { CommandSplitter, isIgnored } from './command-splitter.ts';

/** Input between two submissions. */
export class PendingInput {
  /** The start of the current line, which precedes the text that readline edits. */
  lineStart = '';
  /** Set if several lines were pasted into a command: they must all belong to that command. */
  isOneCommand = false;
  /** Set if the received text may differ from the pasted text. Names the cause. */
  doubt: string | undefined;
  readonly #splitter = new CommandSplitter();
  readonly #commands: string[] = [];

  /** Whether the current line continues a value. */
  get isContinued(): boolean {
    return this.#splitter.openValue !== undefined;
  }

  get isEmpty(): boolean {
    return !this.isContinued && this.#commands.length === 0 && this.lineStart === '';
  }

  /** Whether a value would be open after this text on the current line. */
  isOpenAfter(text: string): boolean {
    return this.#splitter.isOpenAfter(this.lineStart + text);
  }

  /** Completes the current line with this text. */
  endLine(text: string): void {
    const command = this.#splitter.add(this.lineStart + text);
    this.lineStart = '';
    if (command !== undefined && !isIgnored(command)) this.#commands.push(command);
  }

  /** The complete commands, in order. */
  get commands(): readonly string[] {
    return this.#commands;
  }

  /** Why the commands must not run, if there is a reason. */
  problem(isCommand: (line: string) => boolean): string | undefined {
    if (this.doubt !== undefined) return `${this.doubt}. To store such a value, use put --file.`;
    const advice = 'Put a value of several lines in quotes, or use put --file.';
    const [, second] = this.#commands;
    if (second === undefined) return undefined;
    if (this.isOneCommand) return `the pasted text continues with ${quote(second)}. ${advice}`;
    const stray = this.#commands.find((command) => !isCommand(command));
    return stray && `the pasted line ${quote(stray)} is not a command. ${advice}`;
  }
}
