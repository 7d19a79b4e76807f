import { assert } from '../base/assert.ts';

/** The state of a {@link SessionValidity}; `over` means expired. */
export type ValidityState = 'valid' | 'doubtful' | 'over';

const doubtfulShare = 1 / 2;
const expiredShare = 2 / 3;
/** How long the first request after a gap may take before the session counts as expired. */
const graceShare = 1 / 4;

/**
 * A client-side bound on how long a session can be trusted. Only the server expires sessions, and
 * the client finds out only when it reconnects. A leader that waited for that would keep leading
 * long after its successor took over.
 *
 * A response proves that the session was alive when the request was sent. Measured from then, the
 * session is doubtful after half its timeout and counts as expired after two thirds. The server
 * counts from the request's later arrival, so the client gives up first.
 *
 * A paused or blocked process cannot read responses, so that silence says nothing about the server.
 * The session still becomes doubtful by the clock, but counts as expired only if a new request also
 * gets no response. Callers pass in the time.
 */
export class SessionValidity {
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

  /** Extends the validity on the response to a request sent at `sentAtMs`. */
  validate(sentAtMs: number): void {
    this.#validatedAtMs = Math.max(this.#validatedAtMs, sentAtMs);
    this.#silentSinceMs = Math.max(this.#silentSinceMs, sentAtMs);
  }

  /**
   * Detects event loop stalls. Call it at least every eighth of the session timeout.
   *
   * @returns the length of the stall, if it was long enough to explain missing responses.
   */
  tick(nowMs: number): number | undefined {
    const gapMs = nowMs - this.#tickedAtMs;
    this.#tickedAtMs = nowMs;
    if (gapMs < this.sessionTimeoutMs * graceShare) return undefined;
    const graceMs = this.sessionTimeoutMs * graceShare;
    const sinceMs = nowMs + graceMs - this.sessionTimeoutMs * expiredShare;
    this.#silentSinceMs = Math.max(this.#silentSinceMs, sinceMs);
    return gapMs;
  }

  /** Depends only on the clock, so it is accurate even before the first tick after a stall. */
  isValid(nowMs: number): boolean {
    return nowMs - this.#validatedAtMs < this.sessionTimeoutMs * doubtfulShare;
  }

  stateAt(nowMs: number): ValidityState {
    if (nowMs - this.#silentSinceMs >= this.sessionTimeoutMs * expiredShare) return 'over';
    return this.isValid(nowMs) ? 'valid' : 'doubtful';
  }
}
