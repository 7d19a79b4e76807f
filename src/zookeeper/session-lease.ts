import { assert } from '../base/assert.ts';

/**
 * How long a session can be trusted. Only the server decides when a session expires, and a client
 * learns it only when it connects again. A client that waited for that would go on leading long
 * after another node has taken over.
 *
 * So trust is a lease: an answer proves that the session was alive when the request was SENT. After
 * half a session timeout the lease is in doubt, and after two thirds it has expired. That is before
 * the server can expire the session, since it counts from the arrival of the request, which is
 * later.
 *
 * A process that did not run (paused, or busy with long synchronous work) could not read answers,
 * so the silence says nothing about the server. The lease is in doubt at once, by the clock, but it
 * expires only if a new request is not answered either. Pure: callers pass the time in.
 */
export type LeaseStanding = 'valid' | 'doubtful' | 'over';

const doubtfulShare = 1 / 2;
const overShare = 2 / 3;
/** How long the first request after a gap may take before the lease expires. */
const graceShare = 1 / 4;

export class SessionLease {
  readonly sessionTimeoutMs: number;
  #validatedAtMs: number;
  #silentSinceMs: number;
  #tickedAtMs: number;

  /** @param nowMs when the request that opened the session was sent. */
  constructor(sessionTimeoutMs: number, nowMs: number) {
    assert(sessionTimeoutMs > 0, 'a session has a timeout');
    this.sessionTimeoutMs = sessionTimeoutMs;
    this.#validatedAtMs = nowMs;
    this.#silentSinceMs = nowMs;
    this.#tickedAtMs = nowMs;
  }

  /** A request that was sent at that time has been answered. */
  validate(sentAtMs: number): void {
    this.#validatedAtMs = Math.max(this.#validatedAtMs, sentAtMs);
    this.#silentSinceMs = Math.max(this.#silentSinceMs, sentAtMs);
  }

  /**
   * Shows that the event loop runs; call it at least every eighth of a session timeout.
   *
   * @returns how long it did not run, if that was too long to blame the server for the silence.
   */
  tick(nowMs: number): number | undefined {
    const gapMs = nowMs - this.#tickedAtMs;
    this.#tickedAtMs = nowMs;
    if (gapMs < this.sessionTimeoutMs * graceShare) return undefined;
    const graceMs = this.sessionTimeoutMs * graceShare;
    const sinceMs = nowMs + graceMs - this.sessionTimeoutMs * overShare;
    this.#silentSinceMs = Math.max(this.#silentSinceMs, sinceMs);
    return gapMs;
  }

  /** Checked against the clock, so that it is right even before the first tick after a gap. */
  isValid(nowMs: number): boolean {
    return nowMs - this.#validatedAtMs < this.sessionTimeoutMs * doubtfulShare;
  }

  standing(nowMs: number): LeaseStanding {
    if (nowMs - this.#silentSinceMs >= this.sessionTimeoutMs * overShare) return 'over';
    return this.isValid(nowMs) ? 'valid' : 'doubtful';
  }
}
