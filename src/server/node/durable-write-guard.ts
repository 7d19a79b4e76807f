import { boundRenewal, requestLifeMsMax } from '../../base/limits.ts';
import type { Token } from '../../model/partitioner.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { clockAtMs, clockToMs, laterClock } from '../../model/version.ts';
import type { Clock } from '../../runtime/clock.ts';
import { LingeringTimer } from '../../runtime/lingering-timer.ts';
import type { WriteGuard } from '../protocol/ports.ts';
import type { DurableState } from '../storage/state/durable-state.ts';
import type { NodeState } from '../storage/state/node-state.ts';

const ceilingAheadMs = 250;

interface PendingWrite {
  readonly token: Token;
  readonly clock: bigint;
  onCovered: ((isCovered: boolean) => void) | undefined;
}

/**
 * Before a write is sent, persists what crash recovery needs: a ceiling above the clocks of all
 * versions issued, and the tokens that may have writes in flight. After a crash, the next run
 * issues versions only above the ceiling, and assumes that every replica of those tokens missed a
 * write for which no hint was stored.
 *
 * The ceiling is raised in advance, so only the first write after several idle seconds, or to
 * a new token, waits for a flush. A token is dropped once no write to it can still be in flight.
 */
export class DurableWriteGuard implements WriteGuard {
  readonly #clock: Clock;
  readonly #state: DurableState<NodeState>;
  readonly #renewals: LingeringTimer;
  /**
   * Tokens written in the current and the previous generation. A generation lasts at least as long as a
   * request can, so a token in neither has no write in flight.
   */
  #currentTokens = noTokens;
  #previousTokens = noTokens;
  #rotatesAtMs: number;
  #waiting: PendingWrite[] = [];
  /** The highest clock passed to `cover`. */
  #newest = 0n;
  #isFailed = false;

  constructor(clock: Clock, state: DurableState<NodeState>) {
    this.#clock = clock;
    this.#state = state;
    this.#renewals = new LingeringTimer(clock, boundRenewal, (idleMs) => this.#save(idleMs));
    this.#rotatesAtMs = clock.monotonicMs() + requestLifeMsMax;
  }

  /**
   * Calls back with `true` once the token and a ceiling of at least `clock` are durable, synchronously if
   * they already are. `false` means that the state file has failed, and the write must not be sent.
   */
  cover(
    token: Token,
    clock: bigint,
    onCovered?: (isCovered: boolean) => void,
  ): (() => void) | undefined {
    this.#renewals.noteUse();
    this.#newest = laterClock(this.#newest, clock);
    if (!this.#currentTokens.has(token))
      this.#currentTokens = this.#currentTokens.union(TokenSet.of([token]));
    const isCovered = this.#isCovered(token, clock);
    if (isCovered || this.#isFailed) return void onCovered?.(isCovered);
    const pending: PendingWrite = { token, clock, onCovered };
    if (this.#waiting.push(pending) === 1) this.#save();
    return () => {
      pending.onCovered = undefined;
    };
  }

  /** @param isClean true if no write is in flight, in which case a clean shutdown is recorded. */
  async stop(isClean: boolean): Promise<void> {
    this.#renewals.stop();
    if (!isClean || this.#isFailed) return;
    await this.#state.update((state) => ({ ...state, writing: noTokens, isClean: true }));
  }

  /** Persists the recently written tokens and a ceiling slightly ahead of the newest version. */
  #save(idleMs = 0): void {
    this.#rotateGenerations();
    // Cap the wall clock by the newest version, which has passed the skew check. A ceiling derived
    // from a brief clock jump would block writes after the next restart.
    const newestMs = clockToMs(this.#newest);
    const pacedMs = Math.min(this.#clock.realtimeMs(), newestMs + boundRenewal.everyMs + idleMs);
    const ceiling = clockAtMs(Math.max(newestMs, pacedMs) + ceilingAheadMs);
    const writing = this.#currentTokens.union(this.#previousTokens);
    this.#state
      .update((state) => ({
        ...state,
        ceiling: laterClock(ceiling, state.ceiling),
        writing,
        isClean: false,
      }))
      .then(
        () => this.#onSaved(),
        () => this.#onFailed(),
      );
  }

  #rotateGenerations(): void {
    if (this.#clock.monotonicMs() < this.#rotatesAtMs) return;
    this.#rotatesAtMs = this.#clock.monotonicMs() + requestLifeMsMax;
    this.#previousTokens = this.#currentTokens;
    this.#currentTokens = TokenSet.of(this.#waiting.map(({ token }) => token));
  }

  #onSaved(): void {
    const covered: PendingWrite[] = [];
    const uncovered: PendingWrite[] = [];
    for (const waiting of this.#waiting) {
      (this.#isCovered(waiting.token, waiting.clock) ? covered : uncovered).push(waiting);
    }
    this.#waiting = uncovered;
    if (this.#waiting.length > 0) this.#save();
    for (const { onCovered } of covered) onCovered?.(true);
  }

  /** Also checks the unflushed state, because a token about to be dropped is no longer covered. */
  #isCovered(token: Token, clock: bigint): boolean {
    const { durable, latest } = this.#state;
    return clock <= durable.ceiling && durable.writing.has(token) && latest.writing.has(token);
  }

  #onFailed(): void {
    this.#isFailed = true;
    for (const { onCovered } of this.#waiting.splice(0)) onCovered?.(false);
  }
}
