/** The state of a reverse incremental history search (Ctrl-R), as in a shell. */
export class HistorySearch {
  readonly #lines: readonly string[];
  #text = '';
  #matchIndex = 0;

  /** @param lines the history, newest first. */
  constructor(lines: readonly string[]) {
    this.#lines = lines;
  }

  /** The text being searched for, and the line that was found. */
  get shown(): string {
    return `(search "${this.#text}") ${this.found ?? 'nothing found'}`;
  }

  /** The line that was found, if there is one. */
  get found(): string | undefined {
    return this.#text === '' ? '' : this.#lines[this.#matchIndex];
  }

  /**
   * Handles a key press.
   *
   * @returns whether the search continues. Control keys other than Ctrl-R and Backspace accept the
   * match.
   */
  press(key: string): boolean {
    if (key === ctrlR) this.#find(this.#matchIndex + 1);
    else if (key === '\b' || key === '\u007f') this.#search([...this.#text].slice(0, -1).join(''));
    else if (/\p{Cc}/u.test(key)) return false;
    else this.#search(this.#text + key);
    return true;
  }

  #search(text: string): void {
    this.#text = text;
    this.#find(0);
  }

  #find(from: number): void {
    const at = this.#lines.findIndex((line, index) => index >= from && line.includes(this.#text));
    // If there is no older match, the current one stays.
    if (at !== -1 || from === 0) this.#matchIndex = at;
  }
}

const ctrlR = '\u0012';
