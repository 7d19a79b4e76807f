import { RecentMap } from '../../../base/recent-map.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { type LogData, type Logger, shortened } from '../../../runtime/logger.ts';

/** The subject of an audit entry. */
export interface AuditedCall {
  /** `undefined` if the caller is not authenticated. */
  readonly user: string | undefined;
  /** The caller's `address:port`. */
  readonly peer: string | undefined;
  readonly method: string;
}

/** Identical denials are logged once per this interval. */
const repeatMs = 60_000;
/** At least this many recent denials are remembered for deduplication. */
const refusalsMax = 1_000;

/**
 * Logs administrative calls, joins, selected writes and denied requests under the event `audit`.
 * Entries never contain values or API tokens, and only those of selected writes contain keys.
 */
export class Audit {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #refusedAtMs = new RecentMap<number>(refusalsMax);

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Records an authorized call. */
  done(call: AuditedCall, details: LogData = {}): void {
    this.#logger.info('audit', shortened({ outcome: 'allowed', ...call, ...details }));
  }

  /** Records a denied call. */
  refused(call: AuditedCall, reason: string): void {
    const nowMs = this.#clock.monotonicMs();
    const host = call.peer?.replace(/:\d+$/, '');
    const kind = [call.user, host, call.method, reason].join(' ');
    const lastMs = this.#refusedAtMs.get(kind);
    if (lastMs !== undefined && nowMs - lastMs < repeatMs) return;
    this.#refusedAtMs.set(kind, nowMs);
    this.#logger.warn('audit', shortened({ outcome: 'refused', ...call, reason }));
  }

  /** Records a reload of the users file. */
  usersChanged(change: LogData): void {
    this.#logger.info('audit', { outcome: 'users changed', ...change });
  }
}
