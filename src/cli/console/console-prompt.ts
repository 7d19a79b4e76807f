import { createInterface, type Interface } from 'node:readline';
import type { Clock, Timer } from '../../runtime/clock.ts';
import { addToHistory, historyLengthMax, historyPath, readHistory } from './console-history.ts';
import { completeLine, runLine } from './console-line.ts';
import type { ConsoleSession } from './console-session.ts';
import { HistorySearch } from './history-search.ts';
import { TypedKeys } from './typed-keys.ts';

/** Interval between connection checks of the coordinator. */
const probeIntervalMs = 1_000;
const searchKey = '\u0012';
const escapeKey = '\u001b';
const eraseLine = '\r\u001b[J';

/** A prompt on a terminal, with history and completion. Only `exit` and Ctrl-D end it. */
export class ConsolePrompt {
  readonly #clock: Clock;
  readonly #session: ConsoleSession;
  readonly #output: NodeJS.WriteStream;
  readonly #historyPath = historyPath(process.env);
  readonly #keys = new TypedKeys(process.stdin);
  readonly #lines: Interface;
  #history = readHistory(this.#historyPath);
  #probeTimer: Timer | undefined;
  #isBusy = false;
  /** How many rows of the screen the current listing has filled. */
  #rows = 0;

  constructor(clock: Clock, session: ConsoleSession, output: NodeJS.WriteStream) {
    this.#clock = clock;
    this.#session = session;
    this.#output = output;
    session.terminal = output;
    session.notify = (message) => this.#notice(message);
    if (process.stdout.isTTY) session.makeRoom = (line) => this.#paginate(line);
    this.#lines = createInterface({
      input: this.#keys,
      output,
      terminal: true,
      history: [...this.#history],
      historySize: historyLengthMax,
      removeHistoryDuplicates: true,
      completer: (line: string) => completeLine(session, line),
    });
    this.#keys.intercept = this.#takeSearchKey;
  }

  /** Reads lines until the user leaves. */
  async run(): Promise<void> {
    this.#lines.on('SIGINT', () => this.#onInterrupt());
    this.#lines.on('history', (history) => {
      this.#history = [...history];
      addToHistory(this.#historyPath, history[0] ?? '');
    });
    this.#scheduleProbe();
    this.#showPrompt();
    for await (const line of this.#lines) {
      this.#isBusy = true;
      this.#rows = 0;
      await runLine(this.#session, line);
      this.#isBusy = false;
      if (this.#session.isOver) break;
      this.#showPrompt();
    }
    this.#probeTimer?.cancel();
    this.#lines.close();
  }

  #showPrompt(): void {
    this.#lines.setPrompt(this.#session.prompt);
    this.#lines.prompt(true);
  }

  /** Ctrl-C interrupts the running command, or discards what was typed. */
  #onInterrupt(): void {
    if (this.#isBusy) return this.#session.interrupt();
    const wasEmpty = this.#lines.line === '';
    this.#output.write(wasEmpty ? '\n(to quit, press Ctrl-D or type exit)\n' : '\n');
    this.#replaceLine('');
    this.#showPrompt();
  }

  #replaceLine(line: string): void {
    this.#lines.write(null, { ctrl: true, name: 'e' });
    this.#lines.write(null, { ctrl: true, name: 'u' });
    this.#lines.write(line);
  }

  readonly #takeSearchKey = (key: string): boolean => {
    if (key !== searchKey || this.#isBusy) return false;
    const search = new HistorySearch(this.#history);
    this.#output.write(`${eraseLine}${search.shown}`);
    this.#keys.intercept = (next) => {
      if (search.press(next)) {
        this.#output.write(`${eraseLine}${search.shown}`);
        return true;
      }
      this.#keys.intercept = this.#takeSearchKey;
      this.#output.write(eraseLine);
      this.#replaceLine(search.found ?? '');
      this.#showPrompt();
      return next === escapeKey;
    };
    return true;
  };

  /** Pauses a listing after each screenful. */
  async #paginate(line: string): Promise<boolean> {
    const rows = Math.max(1, Math.ceil(line.length / (process.stdout.columns || 80)));
    const isFull = this.#rows > 0 && this.#rows + rows >= (process.stdout.rows || 24);
    if (isFull) {
      this.#rows = 0;
      this.#output.write('-- any key for more, q to stop --');
      const key = await new Promise<string>((resolve) => {
        this.#keys.intercept = (pressed) => {
          resolve(pressed);
          return true;
        };
      });
      this.#keys.intercept = this.#takeSearchKey;
      this.#output.write(eraseLine);
      if (['q', 'Q', escapeKey, '\u0003', '\u0004'].includes(key)) return false;
    }
    this.#rows += rows;
    return true;
  }

  #scheduleProbe(): void {
    this.#probeTimer = this.#clock.schedule(probeIntervalMs, () => void this.#probeCoordinator());
  }

  async #probeCoordinator(): Promise<void> {
    const wasConnected = this.#session.isConnected;
    if (!this.#isBusy) await this.#session.meet();
    if (this.#session.isConnected !== wasConnected) this.#noticeConnection();
    this.#scheduleProbe();
  }

  #noticeConnection(): void {
    const { coordinator } = this.#session;
    this.#notice(
      this.#session.isConnected
        ? `${coordinator} is responding again`
        : `${coordinator} is not responding; the console reconnects automatically`,
    );
  }

  /** Prints a line above the prompt without disturbing what is being typed. */
  #notice(text: string): void {
    this.#output.write(`${eraseLine}${text}\n`);
    if (!this.#isBusy) this.#showPrompt();
  }
}
