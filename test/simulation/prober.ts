import { QuorateError } from '../../src/base/quorate-error.ts';
import type { QuorateClient } from '../../src/client/quorate-client.ts';
import type { SimulatedTime } from '../support/simulated-time.ts';
import { probes } from './probes.ts';

/** Bound for one piece of work, retries included. A failed release can hold a lock for 30 s. */
const boundMs = 60_000;
const retryMs = 500;

/** Runs client work that must succeed within a bounded time, and collects the failures. */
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
        const work = () => probe({ client, time: this.#time, key, id: `run${this.runs}` });
        return this.expect(`${phase}: ${key}`, work, mayRetry);
      }),
    );
    await Promise.all(runs);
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
        return mayRetry && time.nowMs < deadlineMs && time.sleep(retryMs).then(attempt);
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
