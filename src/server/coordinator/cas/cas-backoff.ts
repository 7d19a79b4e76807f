import type { OperationContext } from '../plan/context.ts';

const roundTimeoutMsMin = 50;
const stepMsMin = 5;
const timeoutDoublingsMax = 4;
/** Backoff stops growing after this many ballots. */
const growingTriesMax = 6;
/** Retrying a blocked write sooner would only preempt the other writers of its key. */
const blockedDelayMs = 100;

type BackoffContext = Pick<OperationContext, 'failures' | 'hedgingDelay' | 'random' | 'replicas'>;

/** Retry timing of one conditional write. */
export class CasBackoff {
  readonly #context: BackoffContext;
  #tries = 0;

  constructor(context: BackoffContext) {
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
    const doublings = Math.min(this.#tries, timeoutDoublingsMax);
    return 1.5 * this.#slowestRoundTripMs(acceptors) + roundTimeoutMsMin * 2 ** doublings;
  }

  /**
   * Counts a failed ballot and returns the delay before the next.
   *
   * @param isBlocked whether the outcome depends on an unresponsive replica.
   */
  nextDelayMs(acceptors: readonly string[], isBlocked: boolean): number {
    const { random, hedgingDelay } = this.#context;
    // The hedging delay stays at its maximum on a node that serves no reads.
    const stepMs = Math.min(hedgingDelay.ms, stepMsMin + 2 * this.#slowestRoundTripMs(acceptors));
    const jitterMs = random.fraction() * Math.min(++this.#tries, growingTriesMax) * stepMs;
    return isBlocked ? blockedDelayMs : jitterMs;
  }

  /** Ignores a frozen node, whose estimate grows with its silence. */
  #slowestRoundTripMs(acceptors: readonly string[]): number {
    const { failures, replicas } = this.#context;
    const responsive = acceptors.filter(failures.isResponsive);
    return Math.max(
      0,
      ...responsive.map((node) => replicas.distanceMs(node)).filter(Number.isFinite),
    );
  }
}
