import type { Clock } from './clock.ts';
import { FailureCauses } from './failure-causes.ts';
import type { LogData, Logger } from './logger.ts';

/** Nodes that start together fail to connect for a moment, which deserves no warning. */
const graceMs = 5_000;

/** Logs why connections to a peer or server keep failing, once per cause and outage. */
export class ConnectFailureLog {
  readonly #context: { readonly clock: Clock; readonly logger: Logger };
  readonly #event: string;
  readonly #causes: FailureCauses;
  #sinceMs: number | undefined;

  constructor(context: { readonly clock: Clock; readonly logger: Logger }, event: string) {
    this.#event = event;
    this.#context = context;
    this.#causes = new FailureCauses(context.clock);
  }

  failed(data: LogData): void {
    const nowMs = this.#context.clock.monotonicMs();
    this.#sinceMs ??= nowMs;
    if (nowMs - this.#sinceMs < graceMs) return;
    if (this.#causes.add(JSON.stringify(data))) this.#context.logger.warn(this.#event, data);
  }

  connected(): void {
    this.#sinceMs = undefined;
    this.#causes.clear();
  }
}
