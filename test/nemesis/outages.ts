import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../src/base/quorate-error.ts';

const retryEveryMs = 500;
/** Longer than a rebuild followed by a fault. */
const retryMsMax = 120_000;

/** A failure of an operator's command that a concurrent fault can explain. */
export class TransientFailure extends Error {}

/**
 * Keeps at most one node broken, lost or rebuilding at a time, so that every key always has a
 * healthy majority and the availability targets apply throughout a run.
 */
export class Outages {
  /** Whether faults may overlap with procedures. Until then, no operator's command may fail. */
  areExpected = false;
  #victim: string | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  /** The node that is broken, lost or rebuilding. */
  get victim(): string | undefined {
    return this.#victim;
  }

  /** Runs `action` after all earlier ones. It must name the node that it breaks, and repair it. */
  exclusively<Result>(
    action: (setVictim: (node: string) => void) => Promise<Result>,
  ): Promise<Result> {
    const setVictim = (node?: string) => {
      this.#victim = node;
    };
    const result = this.#queue.then(() => action(setVictim)).finally(() => setVictim());
    this.#queue = result.catch(() => undefined);
    return result;
  }

  /** Repeats an operator's request while it fails. Failed checks are never retried. */
  async retry<Result>(request: () => Promise<Result>): Promise<Result> {
    const endMs = performance.now() + retryMsMax;
    for (; ; await sleep(retryEveryMs)) {
      try {
        return await request();
      } catch (error: unknown) {
        const isTransient = error instanceof QuorateError || error instanceof TransientFailure;
        if (!isTransient || !this.areExpected || performance.now() > endMs) throw error;
      }
    }
  }
}
