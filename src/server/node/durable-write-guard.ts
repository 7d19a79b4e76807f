import { requestLifeMsMax } from '../../base/limits.ts';
import type { Token } from '../../model/partitioner.ts';
import { noTokens, TokenSet } from '../../model/token-set.ts';
import { clockAtMs, clockToMs, laterClock } from '../../model/version.ts';
import type { Clock, Timer } from '../../runtime/clock.ts';
import type { WriteGuard } from '../protocol/ports.ts';
import type { DurableState } from '../storage/state/durable-state.ts';
import type { NodeState } from '../storage/state/node-state.ts';

const ceilingAheadMs = 250;
const renewEveryMs = 100;

interface Waiting {
  readonly token: Token;
  readonly clock: bigint;
  readonly onCovered: (isCovered: boolean) => void;
}

/**
 * The write guard of a node with a disk. It makes durable what the next run must know if this one
 * crashes: a ceiling above the clocks of all its versions, and the tokens it may have been writing.
 * The next run makes versions only above the ceiling, and assumes that every replica of those
 * tokens lacks a write for which nobody kept a hint.
 *
 * During writes the ceiling is raised before it is reached, so that only the first write after a
 * pause, or to another token, waits for a flush. A token is forgotten once no write to it can be in
 * flight.
 */
export class DurableWriteGuard implements WriteGuard {
  readonly #clock: Clock;
  readonly #state: DurableState<NodeState>;
  /** The tokens written since the last turn of generations, and in the one before. */
  #young = noTokens;
  #old = noTokens;
  #turnsAtMs: number;
  #waiting: Waiting[] = [];
  /** The greatest clock that had to be covered. */
  #newest = 0n;
  #isUsed = false;
  #isFailed = false;
  #timer: Timer | undefined;

  constructor(clock: Clock, state: DurableState<NodeState>) {
    this.#clock = clock;
    this.#state = state;
    this.#turnsAtMs = clock.monotonicMs() + requestLifeMsMax;
  }

  cover(token: Token, clock: bigint, onCovered: (isCovered: boolean) => void): void {
    this.#isUsed = true;
    this.#newest = laterClock(this.#newest, clock);
    this.#timer ??= this.#clock.schedule(renewEveryMs, () => this.#renew());
    if (!this.#young.has(token)) this.#young = this.#young.union(TokenSet.of([token]));
    if (this.#isCovered(token, clock)) return onCovered(true);
    if (this.#isFailed) return onCovered(false);
    this.#waiting.push({ token, clock, onCovered });
    if (this.#waiting.length === 1) this.#save();
  }

  /** @param isClean whether no write is in flight: then the next run finds a clean stop. */
  async stop(isClean: boolean): Promise<void> {
    this.#timer?.cancel();
    if (!isClean || this.#isFailed) return;
    await this.#state.update((state) => ({ ...state, writing: noTokens, isClean: true }));
  }

  #renew(): void {
    this.#timer = undefined;
    if (!this.#isUsed) return;
    this.#isUsed = false;
    this.#save();
    this.#timer = this.#clock.schedule(renewEveryMs, () => this.#renew());
  }

  /** Makes everything asked for so far durable, and some time ahead. */
  #save(): void {
    this.#turn();
    // Trusts the time of day no further than the versions, which the peers have judged: a ceiling
    // from a clock that jumped for a moment would block writes after the next start.
    const newestMs = clockToMs(this.#newest);
    const pacedMs = Math.min(this.#clock.realtimeMs(), newestMs + renewEveryMs);
    const ceiling = clockAtMs(Math.max(newestMs, pacedMs) + ceilingAheadMs);
    const writing = this.#young.union(this.#old);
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

  #turn(): void {
    if (this.#clock.monotonicMs() < this.#turnsAtMs) return;
    this.#turnsAtMs = this.#clock.monotonicMs() + requestLifeMsMax;
    this.#old = this.#young;
    this.#young = TokenSet.of(this.#waiting.map(({ token }) => token));
  }

  #onSaved(): void {
    const covered: Waiting[] = [];
    const left: Waiting[] = [];
    for (const waiting of this.#waiting) {
      (this.#isCovered(waiting.token, waiting.clock) ? covered : left).push(waiting);
    }
    this.#waiting = left;
    if (this.#waiting.length > 0) this.#save();
    for (const { onCovered } of covered) onCovered(true);
  }

  /** The latest state matters too: a token about to be forgotten is no longer covered. */
  #isCovered(token: Token, clock: bigint): boolean {
    const { durable, latest } = this.#state;
    return clock <= durable.ceiling && durable.writing.has(token) && latest.writing.has(token);
  }

  #onFailed(): void {
    this.#isFailed = true;
    for (const { onCovered } of this.#waiting.splice(0)) onCovered(false);
  }
}
