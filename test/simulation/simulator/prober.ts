import { QuorateError } from '../../../src/base/quorate-error.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import type { SimulatedTime } from '../../support/simulated-time.ts';
import { type Probe, probes } from './probes.ts';

/** Bound for one piece of work, retries included. A failed release can hold a lock for 30 s. */
const boundMs = 60_000;
const retryMs = 500;

/** A request that failed without a `QuorateError`, and that may be retried like one. */
export class FailedRequest extends Error {}

/**
 * Runs client work that must succeed within a bounded time, and collects the failures. Only a failed
 * request is ever retried: a failed assertion is a problem at once.
 */
export class Prober {
  readonly problems: string[] = [];
  runs = 0;
  readonly #time: SimulatedTime;

  constructor(time: SimulatedTime) {
    this.#time = time;
  }

  /** Runs every probe concurrently, once for each key prefix. */
  async probeAll(
    phase: string,
    client: QuorateClient,
    prefixes: readonly string[],
    mayRetry = false,
  ): Promise<void> {
    const runs = prefixes.flatMap((prefix) =>
      Object.entries(probes).map(([name, probe]) => {
        const key = `${prefix}/${name}`;
        return this.expect(`${phase}: ${key}`, this.#workOf(probe, client, key), mayRetry);
      }),
    );
    await Promise.all(runs);
  }

  /**
   * The writes of a failed run may take effect at any time, so a retry on the same key can assert
   * less. It is therefore followed by a run on an unused key, where every assertion applies.
   */
  #workOf(probe: Probe, client: QuorateClient, key: string): () => Promise<void> {
    const time = this.#time;
    const failedIds: string[] = [];
    let hasPassed = false;
    return async () => {
      const id = `run${this.runs}`;
      try {
        if (!hasPassed) await probe({ client, time, key, id, failedIds });
        hasPassed = true;
      } catch (error: unknown) {
        failedIds.push(id);
        throw error;
      }
      if (failedIds.length === 0) return;
      const unused = `unused-${id}`;
      await probe({ client, time, key: `${unused}/${key}`, id: unused, failedIds: [] });
    };
  }

  /** Records a problem unless the work succeeds in time: at its first try, unless `mayRetry`. */
  async expect(label: string, work: () => Promise<unknown>, mayRetry = false): Promise<void> {
    const time = this.#time;
    const deadlineMs = time.nowMs + boundMs;
    let failure = 'no response';
    const attempt = async (): Promise<boolean> => {
      this.runs++;
      try {
        await work();
        return true;
      } catch (error: unknown) {
        failure =
          error instanceof QuorateError
            ? `${error.code} ${JSON.stringify(error.details)}`
            : String(error);
        const isFailedRequest = error instanceof QuorateError || error instanceof FailedRequest;
        return (
          mayRetry &&
          isFailedRequest &&
          time.nowMs < deadlineMs &&
          time.sleep(retryMs).then(attempt)
        );
      }
    };
    const hasSucceeded = await new Promise<boolean>((resolve) => {
      const timer = time.at(deadlineMs, () => resolve(false));
      void attempt()
        .then(resolve)
        .finally(() => timer.cancel());
    });
    if (!hasSucceeded)
      this.problems.push(`${label} failed at ${Math.round(time.nowMs)} ms: ${failure}`);
  }
}
