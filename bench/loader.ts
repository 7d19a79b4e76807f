import { ProgressLine } from '../src/cli/framework/progress-line.ts';
import type { Clock } from '../src/runtime/clock.ts';
import type { Distribution } from './key-choice.ts';
import type { Subject } from './load-clients.ts';
import type { Pace, ThreadOutcome } from './load-spec.ts';
import { LoadThreads } from './load-threads.ts';

/** How many keys are written at once, and how many bytes of values. */
const setUpInFlightMax = 512;
const setUpBytesMax = 4 * 1024 * 1024;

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

  /** Applies the subject's write to every key once. @throws QuorateError */
  async writeKeys(subject: Subject, what = 'writing the keys'): Promise<void> {
    const fitting = Math.floor(setUpBytesMax / Math.max(subject.valueBytes, 1));
    // A cold server cannot finish hundreds of unary calls within their deadline on a slow machine.
    const limit = 'path' in subject && subject.path === 'unary' ? 64 : setUpInFlightMax;
    const inFlight = Math.max(1, Math.min(limit, fitting));
    await this.run(subject, { kind: 'once', inFlight }, what);
  }

  /**
   * @param onBegin called when all clients are connected and calls begin.
   * @returns the result; it covers fewer calls if the signal was aborted.
   * @throws QuorateError if a client cannot connect, or if too many calls fail.
   */
  async run(
    subject: Subject,
    pace: Pace,
    what: string,
    { connections = this.#options.connections, keys = this.#options.keys, onBegin = () => {} } = {},
  ): Promise<ThreadOutcome> {
    const { distribution, signal } = this.#options;
    const components = { clock: this.#clock, stream: process.stderr };
    const line = new ProgressLine(components, `bench: ${what}`);
    const onProgress = (answers: number) => {
      if (pace.kind === 'once') line.show(answers, 'keys', answers / keys);
      else line.show(answers, 'calls');
    };
    const load = { subject, pace, connections, firstKey: 0, keys, distribution };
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
