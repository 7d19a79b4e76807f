/**
 * The input that the prompt has received but not run: the earlier lines of a value or a paste, and
 * pasted text that readline cannot edit. A line that is not a command may belong to a value that
 * lacks its quotes, so it cancels a marked paste. Unmarked input may come from a script instead, so
 * only the lines that could form such a value are skipped. Pure.
 *
 * A paste is marked if the terminal supports bracketed paste.
 */
import { quote } from '../../base/quote.ts';
import { CommandSplitter, isIgnored } from './command-splitter.ts';
import { isExit, mayTruncateValue } from './console-line.ts';

/** The commands of one line or one paste. There are none after a blank line. */
export interface Submission {
  readonly commands: readonly string[];
  /** Whether the terminal marked any of the input as pasted. */
  readonly isMarked: boolean;
  /** Explains why some of the input is missing from `commands`. */
  readonly problem?: string;
}

const advice = 'Put a value of several lines in quotes, or use put --file.';

/** Input between two submissions. */
export class PendingInput {
  /** The start of the current line, which precedes the text that readline edits. */
  lineStart = '';
  /** Set if the terminal marked any of the input as pasted. */
  isMarked = false;
  /** Set if several lines were pasted into a command: they probably all belong to that command. */
  isOneCommand = false;
  /** Set if the received text may differ from the pasted text. Names the cause. */
  doubt: string | undefined;
  readonly #isCommand: (line: string) => boolean;
  readonly #splitter: CommandSplitter;
  /** The complete commands and comments, in order. */
  readonly #entries: string[] = [];

  constructor(isCommand: (line: string) => boolean) {
    this.#isCommand = isCommand;
    this.#splitter = new CommandSplitter(isCommand);
  }

  /** Whether the current line continues a value. */
  get isContinued(): boolean {
    return this.#splitter.isOpen;
  }

  get isEmpty(): boolean {
    return !this.isContinued && this.#entries.length === 0 && this.lineStart === '';
  }

  /** Whether a value would be open after this text on the current line. */
  isOpenAfter(text: string): boolean {
    return this.#splitter.isOpenAfter(this.lineStart + text);
  }

  /** Completes the current line with this text. */
  endLine(text: string): void {
    for (const entry of this.#splitter.add(this.lineStart + text)) {
      if (entry.trim() !== '') this.#entries.push(entry);
    }
    this.lineStart = '';
  }

  /** Selects the commands that may run. `exit` always may: a script waits for the console to end. */
  toSubmission(): Submission {
    const { isMarked } = this;
    const commands = this.#entries.filter((entry) => !isIgnored(entry));
    const refusal = this.#refusal(commands);
    if (refusal !== undefined) {
      const problem = `nothing was run: ${refusal}`;
      // A script that does not bracket its input would hang without its `exit`.
      return { commands: isMarked ? [] : commands.filter(isExit), isMarked, problem };
    }
    const last = commands.findLastIndex((command) => !this.#isCommand(command));
    const first = commands.slice(0, Math.max(last, 0)).findIndex(mayTruncateValue);
    if (first === -1) return { commands, isMarked };
    const [from = '', to = ''] = [commands[first], commands[last]];
    return {
      commands: commands.filter((command, at) => at < first || at > last || isExit(command)),
      isMarked,
      problem: `${quote(to)} is not a command and may continue the value of ${quote(from)}, so these lines and any between them were not run. ${advice}`,
    };
  }

  /** Why none of the commands may run, if there is a reason. */
  #refusal(commands: readonly string[]): string | undefined {
    if (this.doubt !== undefined) return `${this.doubt}. To store such a value, use put --file.`;
    if (this.isOneCommand) {
      const extra = this.#entries.slice(1).find((line) => this.isMarked || !this.#isCommand(line));
      return extra && `the pasted text continues with ${quote(extra)}. ${advice}`;
    }
    if (!this.isMarked || commands.length < 2) return undefined;
    const stray = commands.find((command) => !this.#isCommand(command));
    return stray && `the pasted line ${quote(stray)} is not a command. ${advice}`;
  }
}
