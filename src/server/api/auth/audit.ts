import { RecentMap } from '../../../base/recent-map.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Logger } from '../../../runtime/logger.ts';

/**
 * Log lines about who did what to the cluster, and who was refused. All have the event `audit`. They name
 * users, addresses and methods, and never a key, a value or a secret.
 */
export interface AuditedCall {
  /** `undefined` for somebody unknown. */
  readonly user: string | undefined;
  /** Its `address:port`. */
  readonly peer: string | undefined;
  readonly method: string;
}

/** Who is refused again in the same way is logged once in this time. */
const repeatMs = 60_000;
/** How many different refusals are remembered at least. */
const refusalsMax = 1_000;

export class Audit {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #refusedAtMs = new RecentMap<number>(refusalsMax);

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Somebody manages the cluster. */
  done(call: AuditedCall): void {
    this.#logger.info('audit', { outcome: 'allowed', ...call });
  }

  /** Somebody was refused. */
  refused(call: AuditedCall, reason: string): void {
    const nowMs = this.#clock.monotonicMs();
    const host = call.peer?.replace(/:\d+$/, '');
    const kind = [call.user, host, call.method, reason].join(' ');
    const lastMs = this.#refusedAtMs.get(kind);
    if (lastMs !== undefined && nowMs - lastMs < repeatMs) return;
    this.#refusedAtMs.set(kind, nowMs);
    this.#logger.warn('audit', { outcome: 'refused', ...call, reason });
  }

  /** The users file has changed. */
  usersChanged(change: {
    readonly added: string;
    readonly removed: string;
    readonly changed: string;
  }) {
    this.#logger.info('audit', { outcome: 'users changed', ...change });
  }
}
