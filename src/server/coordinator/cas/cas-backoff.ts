import type { OperationContext } from '../plan/context.ts';

const roundTimeoutMsMin = 50;
const timeoutDoublingsMax = 4;
/** Backoff stops growing after this many ballots. */
const growingTriesMax = 6;
/** Retrying a blocked write sooner would only preempt the other writers of its key. */
const blockedDelayMs = 100;

/** Retry timing of one conditional write. */
export class CasBackoff {
  readonly #context: Pick<OperationContext, 'random' | 'hedgingDelay' | 'replicas'>;
  #tries = 0;

  constructor(context: Pick<OperationContext, 'random' | 'hedgingDelay' | 'replicas'>) {
    this.#context = context;
  }

  /** Whether so many ballots have failed that contention is an unlikely cause. */
  get isStuck(): boolean {
    return this.#tries >= growingTriesMax;
  }

  /**
   * How long a ballot that one acceptor has rejected waits for the others. It includes their round
   * trip: a faulty replica that rejects quickly must not cancel every ballot of a slower majority.
   */
  roundTimeoutMs(acceptors: readonly string[]): number {
    const roundTripsMs = acceptors.map((node) => this.#context.replicas.distanceMs(node));
    const slowestMs = Math.max(0, ...roundTripsMs.filter(Number.isFinite));
    return 1.5 * slowestMs + roundTimeoutMsMin * 2 ** Math.min(this.#tries, timeoutDoublingsMax);
  }

  /**
   * Counts a failed ballot and returns the delay before the next.
   *
   * @param isBlocked whether the outcome depends on an unresponsive replica.
   */
  nextDelayMs(isBlocked: boolean): number {
    const { random, hedgingDelay } = this.#context;
    const jitterMs = random.fraction() * Math.min(++this.#tries, growingTriesMax) * hedgingDelay.ms;
    return isBlocked ? blockedDelayMs : jitterMs;
  }
}
