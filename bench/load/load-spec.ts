import type { RecordableHistogram } from 'node:perf_hooks';
import type { LoadOutcome } from '../../src/cli/bench/load.ts';
import type { Distribution } from './key-choice.ts';
import type { LoadTarget } from './load-clients.ts';

/** The specification and result of a load, as passed between threads. */

/** The offered load: concurrent calls per connection, or calls per second. */
export type Intensity = { readonly kind: 'closed'; readonly inFlight: number } | OpenIntensity;

export type OpenIntensity =
  | { readonly kind: 'open'; readonly perSecond: number }
  /** A fraction of the operation's peak closed-loop throughput in the same round. */
  | { readonly kind: 'share'; readonly ofPeak: number };

/** When calls are made. */
export type Pace =
  /** One successful call per key, with `inFlight` concurrent calls per connection. */
  | { readonly kind: 'once'; readonly inFlight: number }
  /** Closed loop: `inFlight` callers per connection, each awaiting its response. */
  | { readonly kind: 'closed'; readonly inFlight: number; readonly durationMs: number }
  /** Open loop: `perSecond` evenly spaced calls in total, regardless of responses. */
  | { readonly kind: 'open'; readonly perSecond: number; readonly durationMs: number };

export interface LoadSpec {
  readonly target: LoadTarget;
  readonly pace: Pace;
  /** The number of clients, each with its own connection. */
  readonly connections: number;
  /** The load uses `keys` consecutive key numbers, starting at `firstKey`. */
  readonly firstKey: number;
  readonly keys: number;
  readonly distribution: Distribution;
}

export interface ThreadOutcome extends LoadOutcome {
  /** Open-loop calls that were due but unsent at the end. `latencies` includes their waits. */
  readonly unsent: number;
  /** Latencies of calls that were refused with OVERLOADED. */
  readonly refusals: RecordableHistogram;
  /** Latencies of successful calls in the first half of the load. */
  readonly before: RecordableHistogram;
  /** Latencies of successful calls that were due at least 2 s after the midpoint. */
  readonly after: RecordableHistogram;
  readonly successesPer100Ms: readonly number[];
}
