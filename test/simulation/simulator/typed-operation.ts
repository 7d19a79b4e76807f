/** What the workloads of the typed client have in common. */
import type { QuorateError } from '../../../src/base/quorate-error.ts';
import type { CallOptions } from '../../../src/client/keys/key-view.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import type { SeededRandom, SimulatedTime } from '../../support/simulated-time.ts';
import type { Call } from '../checkers/history.ts';
import type { StoredRecords } from '../checkers/stored-records.ts';

/** One call of a client's method, as its caller saw it after the client's retries. */
export interface TypedCall extends Pick<Call, 'client' | 'startMs' | 'outcome'> {
  readonly method: string;
  readonly endMs: number;
}

export type Observed<T> = TypedCall &
  (
    | { readonly outcome: 'ok'; readonly result: T; readonly error?: undefined }
    | {
        readonly outcome: 'failed' | 'uncertain';
        readonly result?: undefined;
        readonly error: QuorateError;
      }
  );

/** The context of one operation. */
export interface Caller {
  readonly name: string;
  readonly client: QuorateClient;
  /** The timeout, the consistency level and sometimes a signal that aborts during the call. */
  readonly options: CallOptions;
  /** Records the outcome of a call that has just started. */
  observe<T>(method: string, call: Promise<T>): Promise<Observed<T>>;
}

/** Makes one or more calls, and records them for the workload's checks. */
export type Operation = (caller: Caller) => Promise<unknown>;

/** Operations on keys that no other workload uses. */
export interface TypedWorkload {
  readonly operations: Readonly<Record<string, Operation>>;
  /** Operations that observe the final state of each key. */
  finalReads(): readonly Operation[];
  problems(): readonly string[];
}

export interface WorkloadContext {
  readonly time: SimulatedTime;
  readonly random: SeededRandom;
  /** Every record that a replica has stored, including those that no read returned. */
  readonly stored: StoredRecords;
  /** Filler for the next value, often so long that the response quota treats it as large. */
  padding(kind: 'text' | 'json'): string;
}
