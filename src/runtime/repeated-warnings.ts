import type { Clock } from './clock.ts';
import type { LogData, Logger } from './logger.ts';

/** One fault may cause the same warning thousands of times. */
const repeatMs = 60_000;

/** Rate-limits each warning to once a minute. */
export class RepeatedWarnings {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #loggedAtMs = new Map<string, number>();

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** @param event must come from a small fixed set, because entries are never evicted. */
  warn(event: string, data: LogData): void {
    const nowMs = this.#clock.monotonicMs();
    const lastMs = this.#loggedAtMs.get(event);
    if (lastMs !== undefined && nowMs - lastMs < repeatMs) return;
    this.#loggedAtMs.set(event, nowMs);
    this.#logger.warn(event, data);
  }
}
