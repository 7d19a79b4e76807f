import type { QuorateClient } from '../../client/index.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { formatCount, ProgressLine, type ProgressStream } from '../framework/progress-line.ts';
import { LatencyHistogram } from './latency-histogram.ts';
import { Load, type LoadOutcome } from './load.ts';

/** The benchmarked operations. Each resolves to whether the response was correct. */
export type KeyCalls = Readonly<
  Record<'get' | 'put' | 'delete', (key: Buffer) => Promise<boolean>>
>;

/** Calls through the typed client, with values of a fixed length. */
export function keyCallsOf(client: QuorateClient, valueBytes: number): KeyCalls {
  const value = 'v'.repeat(valueBytes);
  return {
    get: async (key) => (await client.get<string>(key))?.length === valueBytes,
    put: async (key) => (await client.put(key, value)).version !== '',
    delete: async (key) => (await client.delete(key)).version !== '',
  };
}

/** Limits on concurrent requests and value bytes during setup and cleanup. */
const setUpInFlightMax = 256;
const setUpBytesMax = 4 * 1024 * 1024;
const progressEveryMs = 100;

interface BenchComponents {
  readonly clock: Clock;
  readonly random: Random;
  /** Where progress is shown. */
  readonly stream: ProgressStream;
  readonly calls: KeyCalls;
}

/** Puts load on a cluster from this process, and shows the progress. */
export class ClusterBench {
  readonly #components: BenchComponents;
  readonly #scope: { readonly keys: number; readonly valueBytes: number };

  constructor(
    components: BenchComponents,
    scope: { readonly keys: number; readonly valueBytes: number },
  ) {
    this.#components = components;
    this.#scope = scope;
  }

  /** Writes or deletes all keys. @throws QuorateError if one of them keeps failing. */
  eachKey(action: 'put' | 'delete', signal: AbortSignal): Promise<LoadOutcome> {
    const { keys, valueBytes } = this.#scope;
    const inFlightByBytes = Math.max(1, Math.floor(setUpBytesMax / Math.max(valueBytes, 1)));
    const client = { call: this.#components.calls[action] };
    const load = new Load(this.#components.clock, { signal });
    return this.#withProgress(
      load,
      load.callEach([client], Math.min(setUpInFlightMax, inFlightByBytes), 0, keys),
      action === 'put' ? 'writing the keys' : 'deleting the keys',
      // Failed requests are retried, so only successes count as progress.
      (line) => line.show(load.latencies.count, 'keys', load.latencies.count / keys),
    );
  }

  /** Runs a closed loop on random keys. @throws QuorateError if too many requests fail. */
  measure(
    action: 'get' | 'put',
    inFlight: number,
    durationMs: number,
    signal: AbortSignal,
  ): Promise<LoadOutcome> {
    const { clock, random, calls } = this.#components;
    const choose = () => Math.floor(random.fraction() * this.#scope.keys);
    const load = new Load(clock, { signal });
    return this.#withProgress(
      load,
      load.callFor([{ call: calls[action] }], inFlight, durationMs, choose),
      `${action}, ${formatCount(inFlight)} in flight`,
      (line) => line.show(load.latencies.count, 'calls'),
    );
  }

  async #withProgress(
    load: Load,
    running: Promise<void>,
    label: string,
    show: (line: ProgressLine) => void,
  ): Promise<LoadOutcome> {
    const { clock, stream } = this.#components;
    const line = new ProgressLine(`bench: ${label}`, clock, stream);
    const refresh = () => {
      show(line);
      timer = clock.schedule(progressEveryMs, refresh);
    };
    let timer = clock.schedule(progressEveryMs, refresh);
    try {
      await running;
      return load.outcome();
    } finally {
      timer.cancel();
      line.close();
    }
  }
}

/** Computes throughput and latency. Percentiles are NaN if no request succeeded. */
export function loadStatsOf({ calls, wrong, errors, elapsedMs, latencies }: LoadOutcome) {
  const failures = Object.values(errors).reduce((sum, count) => sum + count, 0);
  const all = LatencyHistogram.sum([latencies]);
  const answers = calls - wrong - failures;
  return {
    answers,
    callsPerSecond: elapsedMs === 0 ? Number.NaN : (answers * 1_000) / elapsedMs,
    p50Ms: all.percentileMs(0.5),
    p99Ms: all.percentileMs(0.99),
    p999Ms: all.percentileMs(0.999),
    errors,
    wrong,
  };
}
