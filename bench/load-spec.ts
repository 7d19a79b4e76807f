import type { RecordableHistogram } from 'node:perf_hooks';
import type { LoadOutcome } from '../src/cli/bench/load.ts';
import type { Distribution } from './key-choice.ts';
import type { Subject } from './load-clients.ts';

/** The specification and result of a load, as passed between threads. */

/** When calls are made. */
export type Pace =
  /** Calls each key until it has succeeded once, this many at a time on each connection. */
  | { readonly kind: 'once'; readonly inFlight: number }
  /** Closed loop: `inFlight` callers per connection, each awaiting its response. */
  | { readonly kind: 'closed'; readonly inFlight: number; readonly durationMs: number }
  /** Open loop: `perSecond` evenly spaced calls in total, regardless of responses. */
  | { readonly kind: 'open'; readonly perSecond: number; readonly durationMs: number };

export interface LoadSpec {
  readonly subject: Subject;
  readonly pace: Pace;
  /** How many connections make the load; each is one client. */
  readonly connections: number;
  /** Keys are the numbers from `firstKey` on. */
  readonly firstKey: number;
  readonly keys: number;
  readonly distribution: Distribution;
}

export interface ThreadOutcome extends LoadOutcome {
  /** Calls that an open loop had not made when its time was up; their waits are in `latencies`. */
  readonly unsent: number;
  /** Latencies of calls that were refused with OVERLOADED. */
  readonly refusals: RecordableHistogram;
  /** Latencies of successful calls in the first half, and of those due 2 s or more after it. */
  readonly before: RecordableHistogram;
  readonly after: RecordableHistogram;
  /** Successful calls per 100 ms. */
  readonly perTenth: readonly number[];
}
