import type { RecordableHistogram } from 'node:perf_hooks';
import { QuorateError } from '../../base/quorate-error.ts';
import { type Clock, sleep } from '../../runtime/clock.ts';
import { LatencyHistogram } from './latency-histogram.ts';

/** A client of the system under test: a cluster or a baseline. */
export interface LoadClient {
  /** Sends one request. @returns whether the response was correct. @throws QuorateError */
  call(key: Buffer): Promise<boolean>;
}

/** The result of a load. */
export interface LoadOutcome {
  readonly calls: number;
  /** The number of incorrect responses. */
  readonly wrong: number;
  /** The number of failures, by error code. */
  readonly errors: Readonly<Record<string, number>>;
  readonly elapsedMs: number;
  /** Covers only correct responses. */
  readonly latencies: RecordableHistogram;
}

interface LoadOptions {
  /** Stops the load early. In-flight requests are still awaited. */
  readonly signal: AbortSignal;
  /** Error codes that are expected under overload. They are counted but never abort the run. */
  readonly overloadCodes?: readonly string[];
}

/** The run aborts when failures exceed both this count and 10% of all requests. */
const errorsMax = 1_000;
/** Retry policy of `callEach`. */
const attemptsMax = 5;
const retryDelayMs = 1_000;

/**
 * Generates load. Latency counts from each request's scheduled start, so that open-loop runs avoid
 * coordinated omission.
 */
export class Load {
  readonly latencies = new LatencyHistogram();
  readonly #clock: Clock;
  readonly #options: LoadOptions;
  readonly #startMs: number;
  readonly #errors: Record<string, number> = {};
  #calls = 0;
  #wrong = 0;
  #failures = 0;
  #failure: QuorateError | undefined;

  constructor(clock: Clock, options: LoadOptions) {
    this.#clock = clock;
    this.#options = options;
    this.#startMs = clock.monotonicMs();
  }

  /** Whether the run was aborted or has failed. */
  get isOver(): boolean {
    return this.#options.signal.aborted || this.#failure !== undefined;
  }

  /** Runs a closed loop with `inFlight` concurrent requests per client. */
  async callFor(
    clients: readonly LoadClient[],
    inFlight: number,
    durationMs: number,
    choose: () => number,
  ): Promise<void> {
    const endMs = this.#startMs + durationMs;
    await eachCaller(clients, inFlight, async (client) => {
      for (;;) {
        const nowMs = this.#clock.monotonicMs();
        if (nowMs >= endMs || this.isOver) return;
        await this.call(client, choose(), nowMs);
      }
    });
  }

  /**
   * Sends one request per key, with retries, because a missing key would distort the measurement.
   */
  async callEach(
    clients: readonly LoadClient[],
    inFlight: number,
    firstKey: number,
    keys: number,
  ): Promise<void> {
    let next = firstKey;
    await eachCaller(clients, inFlight, async (client) => {
      while (next < firstKey + keys && !this.isOver) await this.#callWithRetries(client, next++);
    });
  }

  /** Sends and records one request. @returns its error, if any. */
  async call(client: LoadClient, key: number, dueMs: number): Promise<QuorateError | undefined> {
    this.#calls++;
    try {
      const isRight = await client.call(benchKey(key));
      if (isRight) this.latencies.add(this.#clock.monotonicMs() - dueMs);
      else this.#wrong++;
      return undefined;
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      this.#fail(error);
      return error;
    }
  }

  pause(delayMs: number): Promise<void> {
    return sleep(this.#clock, delayMs);
  }

  /** @throws QuorateError the error that aborted the run. */
  outcome(): LoadOutcome {
    if (this.#failure !== undefined) throw this.#failure;
    return {
      calls: this.#calls,
      wrong: this.#wrong,
      errors: this.#errors,
      elapsedMs: this.#clock.monotonicMs() - this.#startMs,
      latencies: this.latencies.recorded,
    };
  }

  async #callWithRetries(client: LoadClient, key: number): Promise<void> {
    for (let attempt = 1; !this.isOver; attempt++) {
      const error = await this.call(client, key, this.#clock.monotonicMs());
      if (error === undefined) return;
      if (attempt === attemptsMax) this.#failure ??= error;
      else await this.pause(retryDelayMs);
    }
  }

  #fail(error: QuorateError): void {
    this.#errors[error.code] = (this.#errors[error.code] ?? 0) + 1;
    if ((this.#options.overloadCodes ?? ['OVERLOADED']).includes(error.code)) return;
    this.#failures++;
    if (this.#failures > errorsMax && this.#failures * 10 > this.#calls) this.#failure = error;
  }
}

async function eachCaller(
  clients: readonly LoadClient[],
  inFlight: number,
  run: (client: LoadClient) => Promise<void>,
): Promise<void> {
  const callers = clients.flatMap((client) => Array.from({ length: inFlight }, () => run(client)));
  await Promise.all(callers);
}

/**
 * The key for an index. The first byte cycles through all 256 values, because 151 and 256 are
 * coprime, so consecutive indexes are far apart even on a byte-ordered ring.
 */
export function benchKey(index: number): Buffer {
  const key = Buffer.from(`\0:bench:${String(index).padStart(6, '0')}`);
  key[0] = (index * 151) % 256;
  return key;
}
