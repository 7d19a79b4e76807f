import { ProgressLine } from '../../src/cli/framework/progress-line.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import type { Distribution } from './key-choice.ts';
import type { LoadTarget } from './load-clients.ts';
import type { Pace, ThreadOutcome } from './load-spec.ts';
import { LoadThreads } from './load-threads.ts';

/** Limits on the concurrent writes, and on their total value size, while keys are loaded. */
const fillInFlightMax = 512;
const fillBytesMax = 4 * 1024 * 1024;

interface LoaderOptions {
  /** The number of client connections. */
  readonly connections: number;
  readonly keys: number;
  readonly distribution: Distribution;
  readonly signal: AbortSignal;
}

/** Runs successive loads on the same threads and shows their progress. */
export class Loader {
  readonly #clock: Clock;
  readonly #options: LoaderOptions;
  readonly #threads: LoadThreads;

  constructor(clock: Clock, options: LoaderOptions) {
    this.#clock = clock;
    this.#options = options;
    this.#threads = new LoadThreads(options.connections);
  }

  /** Applies the target's write to every key once. @throws QuorateError */
  async writeKeys(target: LoadTarget, label = 'writing the keys'): Promise<void> {
    const fitting = Math.floor(fillBytesMax / Math.max(target.valueBytes, 1));
    const inFlight = Math.max(1, Math.min(fillInFlightMax, fitting));
    await this.run(target, { kind: 'once', inFlight }, label);
  }

  /**
   * @param onBegin called when all clients are connected and calls begin.
   * @returns the result; it covers fewer calls if the signal was aborted.
   * @throws QuorateError if a client cannot connect, or if too many calls fail.
   */
  async run(
    target: LoadTarget,
    pace: Pace,
    label: string,
    onBegin = () => {},
  ): Promise<ThreadOutcome> {
    const { connections, keys, distribution, signal } = this.#options;
    const line = new ProgressLine(`bench: ${label}`, this.#clock);
    const onProgress = (successes: number) => {
      if (pace.kind === 'once') line.show(successes, 'keys', successes / keys);
      else line.show(successes, 'calls');
    };
    const load = { target, pace, connections, firstKey: 0, keys, distribution };
    try {
      return await this.#threads.run(load, { signal, onBegin, onProgress });
    } finally {
      line.close();
    }
  }

  close(): Promise<void> {
    return this.#threads.close();
  }
}
