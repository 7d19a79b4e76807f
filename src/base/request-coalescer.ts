/**
 * Lets those who ask for the same thing at the same time share an answer. Nobody gets one that was begun before
 * they asked: who comes while a call is under way gets the next one, together with all others who come.
 */
export class RequestCoalescer<Result> {
  readonly #patience: () => Promise<void>;
  /** The call of each name that began last, or will. */
  readonly #newest = new Map<string, Promise<Result>>();
  /** Those of them that have not begun. */
  readonly #waiting = new Map<string, Promise<Result>>();

  /** @param patience settles when the next call no longer waits for the one before. */
  constructor(patience: () => Promise<void>) {
    this.#patience = patience;
  }

  /**
   * @param name tells what is asked for.
   * @param call its promise must not reject.
   */
  run(name: string, call: () => Promise<Result>): Promise<Result> {
    const waiting = this.#waiting.get(name);
    if (waiting !== undefined) return waiting;
    const before = this.#newest.get(name);
    const called = before === undefined ? call() : this.#callAfter(name, before, call);
    this.#newest.set(name, called);
    void called.then(() => {
      if (this.#newest.get(name) === called) this.#newest.delete(name);
    });
    return called;
  }

  #callAfter(name: string, before: Promise<Result>, call: () => Promise<Result>): Promise<Result> {
    const called = Promise.race([before, this.#patience()]).then(() => {
      this.#waiting.delete(name);
      return call();
    });
    this.#waiting.set(name, called);
    return called;
  }
}
