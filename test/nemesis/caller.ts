import type { QuorateError } from '../../src/base/quorate-error.ts';
import type { ConsistencyLevel } from '../../src/model/consistency-level.ts';
import type { Call } from '../checkers/history.ts';

/** A request from the load generator, independent of the client that sends it. */
export interface Wish {
  readonly key: Uint8Array;
  readonly kind: Call['kind'];
  readonly level: ConsistencyLevel;
  /** The value of a put. */
  readonly text: string;
  /** Whether a put first reads the key and then does a compare-and-set. */
  readonly isConditional?: boolean;
}

export interface Told {
  readonly outcome: Call['outcome'];
  /** No later than the time the request was sent. */
  readonly startMs: number;
  readonly text?: string | undefined;
  readonly version?: string;
  /** The value that a conditional put replaced. */
  readonly replaced?: Call['replaced'];
  /** Set if a put's condition failed. The call is then recorded as a get. */
  readonly isUnmet?: boolean;
  /** The errors of failed attempts, in order. */
  readonly errors: readonly string[];
}

export interface Caller {
  /** Executes a request. Failures are reported in the result. */
  call(wish: Wish): Promise<Told>;
  /** Must be called with no request in flight. */
  stop(): Promise<void>;
}

/** Classifies an error. Only writes can be uncertain, because reads change nothing. */
export function outcomeOf({ mayHaveApplied }: QuorateError, { kind }: Wish): Call['outcome'] {
  return mayHaveApplied && kind !== 'get' ? 'uncertain' : 'failed';
}

/** Summarizes an error so that the report can group similar failures. */
export function wordsOf({ code, details }: QuorateError): string {
  const { reason, replicas } = details;
  return [code, reason, replicas].filter((word) => word !== undefined).join(' ');
}
