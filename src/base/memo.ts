/** Caches a value derived from an object until that object is garbage collected. */
export class Memo<Source extends object, Result> {
  readonly #results = new WeakMap<Source, Result>();

  /** @param make called on a cache miss. */
  of(source: Source, make: () => Result): Result {
    let result = this.#results.get(source);
    if (result === undefined) {
      result = make();
      this.#results.set(source, result);
    }
    return result;
  }
}
