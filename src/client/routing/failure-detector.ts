import type { Clock, Timer } from '../../runtime/clock.ts';

/**
 * Notices that a node is frozen: it owes answers, gives none, and does not even say who it is. Without that
 * question, a node that has only slow calls to answer would look the same.
 */
export interface FreezeWatchInit {
  readonly clock: Clock;
  /** How long a silence of this node has to be before it is asked, and how long it then may take. */
  readonly patienceMs: () => number;
  /** Since when it has said nothing; `undefined` if it owes no answer. */
  readonly silentSinceMs: () => number | undefined;
  /** Asks it something that it can answer by itself. */
  readonly ask: () => Promise<unknown>;
  readonly onFrozen: () => void;
}

export class FailureDetector {
  readonly #init: FreezeWatchInit;
  #timer: Timer | undefined;
  #isFrozen = false;

  constructor(init: FreezeWatchInit) {
    this.#init = init;
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  /** The node gets a call: watches it until it owes nothing, or is frozen. */
  start(): void {
    if (this.#isFrozen) return;
    this.#timer ??= this.#init.clock.schedule(this.#init.patienceMs(), () => this.#look());
  }

  /** The node has said something. */
  heard(): void {
    this.#isFrozen = false;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #look(): void {
    const { clock, patienceMs, silentSinceMs } = this.#init;
    this.#timer = undefined;
    const sinceMs = silentSinceMs();
    if (sinceMs === undefined) return;
    const leftMs = sinceMs + patienceMs() - clock.monotonicMs();
    if (leftMs <= 0) this.#ask(sinceMs);
    else this.#timer = clock.schedule(leftMs, () => this.#look());
  }

  #ask(sinceMs: number): void {
    const { ask, clock, onFrozen, patienceMs, silentSinceMs } = this.#init;
    let isAnswered = false;
    const onResponse = () => {
      isAnswered = true;
    };
    ask().then(onResponse, onResponse);
    this.#timer = clock.schedule(patienceMs(), () => {
      // This process may have been busy itself: what has come is read first.
      this.#timer = clock.schedule(0, () => {
        this.#timer = undefined;
        this.#isFrozen = !isAnswered && silentSinceMs() === sinceMs;
        if (this.#isFrozen) onFrozen();
        else this.start();
      });
    });
  }
}
