import type { Clock } from '../../../runtime/clock.ts';

/** Nodes that start or restart need a moment to connect and register, which deserves no warning. */
const graceMs = 5_000;

/** Filters out conditions that have only just begun. */
export class LastingConditions {
  readonly #clock: Clock;
  #sinceMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records the conditions that hold now. @returns those that have held for 5 s. */
  update(conditions: readonly string[]): readonly string[] {
    const nowMs = this.#clock.monotonicMs();
    this.#sinceMs = new Map(conditions.map((each) => [each, this.#sinceMs.get(each) ?? nowMs]));
    return conditions.filter((each) => nowMs - (this.#sinceMs.get(each) ?? nowMs) >= graceMs);
  }
}
