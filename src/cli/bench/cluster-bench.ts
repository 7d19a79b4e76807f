import type { QuorateClient } from '../../client/index.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { formatCount, ProgressLine, type ProgressStream } from '../framework/progress-line.ts';
import { LatencyHistogram } from './latency-histogram.ts';
import { Load, type LoadOutcome } from './load.ts';

/** What a benchmark does with a key; each call resolves to whether the answer was right. */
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

/** How many keys are written or deleted at once, and how many bytes of values. */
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
    const fitting = Math.max(1, Math.floor(setUpBytesMax / Math.max(valueBytes, 1)));
    const client = { call: this.#components.calls[action] };
    const load = new Load(this.#components.clock, { signal });
    return this.#show(
      load,
      load.callEach([client], Math.min(setUpInFlightMax, fitting), 0, keys),
      action === 'put' ? 'writing the keys' : 'deleting the keys',
      // Failed calls are repeated, so only the answers tell how many keys are done.
      (line) => line.show(load.latencies.count, 'keys', load.latencies.count / keys),
    );
  }

  /** Makes calls for a certain time. @throws QuorateError the last of too many failures. */
  measure(
    action: 'get' | 'put',
    inFlight: number,
    durationMs: number,
    signal: AbortSignal,
  ): Promise<LoadOutcome> {
    const { clock, random, calls } = this.#components;
    const choose = () => Math.floor(random.fraction() * this.#scope.keys);
    const load = new Load(clock, { signal });
    return this.#show(
      load,
      load.callFor([{ call: calls[action] }], inFlight, durationMs, choose),
      `${action}, ${formatCount(inFlight)} in flight`,
      (line) => line.show(load.latencies.count, 'calls'),
    );
  }

  async #show(
    load: Load,
    calling: Promise<void>,
    what: string,
    show: (line: ProgressLine) => void,
  ): Promise<LoadOutcome> {
    const { clock } = this.#components;
    const line = new ProgressLine(this.#components, `bench: ${what}`);
    const again = () => {
      show(line);
      timer = clock.schedule(progressEveryMs, again);
    };
    let timer = clock.schedule(progressEveryMs, again);
    try {
      await calling;
      return load.outcome();
    } finally {
      timer.cancel();
      line.close();
    }
  }
}

/** The figures of a load. Percentiles of no calls are NaN. */
export function figuresOf({ calls, wrong, errors, elapsedMs, latencies }: LoadOutcome) {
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
