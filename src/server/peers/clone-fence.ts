import type { Clock } from '../../runtime/clock.ts';
import type { OwnData } from './data-history.ts';

/** Keeps a clone in a restart loop from pushing older marks out of the list. */
const markEveryMs = 600_000;

/**
 * Adds a mark when another process calls a peer under this node's name. The clone's directory is
 * then an old copy, so peers also refuse it later, while this node is down or unreachable.
 */
export class CloneFence {
  readonly #clock: Clock;
  readonly #ownData: Pick<OwnData, 'mark'>;
  #markedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, ownData: Pick<OwnData, 'mark'>) {
    this.#clock = clock;
    this.#ownData = ownData;
  }

  /** @param stream the random ID of the clone's stream. */
  onClone(stream: bigint): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#markedAtMs + markEveryMs) return;
    this.#markedAtMs = nowMs;
    this.#ownData.mark(stream);
  }
}
