const expiriesMax = 32 * 1024;
const retentionMs = 10 * 60 * 1_000;

/**
 * Remembers recently expired keys. Expiries do not appear in the replicas' change logs, so a
 * resuming watch looks them up here by the time in its position. Entries are evicted by count;
 * `retentionMs` only excludes expiries that are already that old when recorded.
 */
export class RecentExpiries {
  readonly #times = new Map<string, number>();
  /** The latest expiry time among the evicted entries. */
  #forgottenMs = Number.NEGATIVE_INFINITY;

  /** Records an expiry. Times are Unix milliseconds. */
  note(mapKey: string, expireTimeMs: number, nowMs: number): void {
    this.#times.delete(mapKey);
    this.#times.set(mapKey, expireTimeMs);
    const [first] = this.#times.keys();
    if (expireTimeMs < nowMs - retentionMs) this.#forget(mapKey);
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
