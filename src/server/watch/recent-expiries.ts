/**
 * The values that have expired lately. An expiry is no change that a replica would number, so whoever goes on
 * from a position has to hear of those after the time of that position.
 */
const expiriesMax = 32 * 1024;
const keptMs = 10 * 60 * 1_000;

export class RecentExpiries {
  readonly #times = new Map<string, number>();
  /** The latest expiry that is not remembered. */
  #forgottenMs = Number.NEGATIVE_INFINITY;

  /** The value of a key has expired. Times are milliseconds since 1970. */
  note(mapKey: string, expireTimeMs: number, nowMs: number): void {
    this.#times.delete(mapKey);
    this.#times.set(mapKey, expireTimeMs);
    const [first] = this.#times.keys();
    if (expireTimeMs < nowMs - keptMs) this.#forget(mapKey);
    else if (this.#times.size > expiriesMax && first !== undefined) this.#forget(first);
  }

  /** The keys whose values have expired since a time; `undefined` if not all are known. */
  since(timeMs: number): readonly string[] | undefined {
    if (timeMs <= this.#forgottenMs) return undefined;
    return [...this.#times].filter(([, atMs]) => atMs >= timeMs).map(([mapKey]) => mapKey);
  }

  #forget(mapKey: string): void {
    this.#forgottenMs = Math.max(this.#forgottenMs, this.#times.get(mapKey) ?? 0);
    this.#times.delete(mapKey);
  }
}
