import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { QuorateError } from '../../src/base/quorate-error.ts';
import { LatencyHistogram } from '../../src/cli/bench/latency-histogram.ts';
import type { FromThread, ToThread } from './load-main.ts';
import type { LoadSpec, ThreadOutcome } from './load-spec.ts';

/** Progress callbacks and cancellation for a load. */
interface LoadOptions {
  readonly signal: AbortSignal;
  /** Called when all clients are connected and calls begin. */
  readonly onBegin?: () => void;
  /** Receives the number of successful calls so far, several times a second. */
  readonly onProgress?: (successes: number) => void;
}

/**
 * Generates load in worker threads, so that reporting on the main thread does not slow it down.
 * Uses one thread per CPU, and at most one per connection.
 */
export class LoadThreads {
  readonly #workers: readonly Worker[];

  constructor(connections: number) {
    const main = new URL('./load-main.js', import.meta.url);
    const threads = Math.min(connections, availableParallelism());
    this.#workers = Array.from({ length: threads }, () => new Worker(main));
  }

  /**
   * Runs a load, with its connections spread over the threads.
   *
   * @returns the result of all threads; it covers fewer calls if the signal was aborted.
   * @throws QuorateError if a client cannot connect, or if too many calls fail.
   */
  async run(load: LoadSpec, options: LoadOptions): Promise<ThreadOutcome> {
    const shares = splitLoad(load, this.#workers.length);
    const broadcast = (message: ToThread) => {
      for (const [index] of shares.entries()) this.#workers[index]?.postMessage(message);
    };
    const stop = () => broadcast({ kind: 'stop' });
    const successes = shares.map(() => 0);
    let waiting = shares.length;
    const onReady = () => {
      if (--waiting > 0) return;
      options.onBegin?.();
      broadcast({ kind: options.signal.aborted ? 'stop' : 'start' });
    };
    const onProgress = (index: number, count: number) => {
      successes[index] = count;
      options.onProgress?.(successes.reduce((sum, count) => sum + count, 0));
    };
    options.signal.addEventListener('abort', stop);
    try {
      const outcomes = await Promise.all(
        shares.map((share, index) =>
          runIn(this.#workers[index], share, onReady, (count) => onProgress(index, count)),
        ),
      );
      return sumOf(outcomes);
    } finally {
      options.signal.removeEventListener('abort', stop);
      stop();
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.terminate()));
  }
}

function runIn(
  worker: Worker | undefined,
  load: LoadSpec,
  onReady: () => void,
  onProgress: (successes: number) => void,
): Promise<ThreadOutcome> {
  return new Promise((resolve, reject) => {
    const listen = (message: FromThread) => {
      if (message.kind === 'ready') return onReady();
      if (message.kind === 'progress') return onProgress(message.successes);
      worker?.off('message', listen);
      worker?.off('error', reject);
      if (message.kind === 'done') resolve(message.outcome);
      else reject(new QuorateError(message.code, {}, message.message));
    };
    worker?.on('message', listen);
    worker?.on('error', reject);
    const prepare: ToThread = { kind: 'prepare', load };
    worker?.postMessage(prepare);
  });
}

/** Divides a load's connections, rate or keys among the threads. Each part has a connection. */
export function splitLoad(load: LoadSpec, threads: number): readonly LoadSpec[] {
  const parts = Math.min(threads, load.connections);
  const boundary = (total: number, index: number) => Math.floor((total * index) / parts);
  return Array.from({ length: parts }, (_none, index) => {
    const connections = boundary(load.connections, index + 1) - boundary(load.connections, index);
    const { pace } = load;
    if (pace.kind === 'open') {
      const perSecond = (pace.perSecond * connections) / load.connections;
      return { ...load, connections, pace: { ...pace, perSecond } };
    }
    if (pace.kind === 'closed') return { ...load, connections };
    const first = boundary(load.keys, index);
    const keys = boundary(load.keys, index + 1) - first;
    return { ...load, connections, firstKey: load.firstKey + first, keys };
  });
}

/** Merges the results of concurrent threads. */
export function sumOf(outcomes: readonly ThreadOutcome[]): ThreadOutcome {
  const sum = (count: (outcome: ThreadOutcome) => number) =>
    outcomes.reduce((total, outcome) => total + count(outcome), 0);
  const errors: Record<string, number> = {};
  for (const [code, count] of outcomes.flatMap((outcome) => Object.entries(outcome.errors))) {
    errors[code] = (errors[code] ?? 0) + count;
  }
  const buckets = Math.max(0, ...outcomes.map(({ successesPer100Ms }) => successesPer100Ms.length));
  return {
    calls: sum(({ calls }) => calls),
    wrong: sum(({ wrong }) => wrong),
    errors,
    unsent: sum(({ unsent }) => unsent),
    elapsedMs: Math.max(0, ...outcomes.map(({ elapsedMs }) => elapsedMs)),
    latencies: LatencyHistogram.sum(outcomes.map((outcome) => outcome.latencies)).recorded,
    before: LatencyHistogram.sum(outcomes.map((outcome) => outcome.before)).recorded,
    after: LatencyHistogram.sum(outcomes.map((outcome) => outcome.after)).recorded,
    refusals: LatencyHistogram.sum(outcomes.map((outcome) => outcome.refusals)).recorded,
    successesPer100Ms: Array.from({ length: buckets }, (_none, bucket) =>
      sum(({ successesPer100Ms }) => successesPer100Ms[bucket] ?? 0),
    ),
  };
}
