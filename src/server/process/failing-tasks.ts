import type { Clock } from '../../runtime/clock.ts';

interface Failure {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly reason: string;
}

/** Outlasts the restart of a peer. */
const reportedAfterMs = 30_000;

/** The background tasks of a node whose steps keep failing, by name. */
export class FailingTasks {
  readonly #clock: Clock;
  readonly #failures = new Map<string, Failure>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  noteFailure(name: string, reason: string): void {
    const lastMs = this.#clock.monotonicMs();
    const sinceMs = this.#failures.get(name)?.sinceMs ?? lastMs;
    this.#failures.set(name, { sinceMs, lastMs, reason });
  }

  /** Records that a task has succeeded or has no more work. */
  clear(name: string): void {
    this.#failures.delete(name);
  }

  messages(node: string): readonly string[] {
    return [...this.#failures]
      .filter(([, { sinceMs, lastMs }]) => lastMs - sinceMs >= reportedAfterMs)
      .map(
        ([name, { reason }]) =>
          `${name} keeps failing on ${node}, and resumes once the cause is fixed: ${reason}`,
      );
  }
}
