import type { QuorateError } from '../../src/base/quorate-error.ts';
import type { ConsistencyLevel } from '../../src/model/consistency-level.ts';
import type { Call } from '../simulation/checkers/history.ts';

/** A request from the load generator, independent of the client that sends it. */
export interface Wish {
  readonly key: Uint8Array;
  readonly kind: Call['kind'];
  readonly level: ConsistencyLevel;
  /** Identifies the value of a put. */
  readonly text: string;
  /** If set, the value is a JSON document with this much padding beside the text. */
  readonly paddingBytes?: number;
  /** The amount of an increment. */
  readonly step?: number;
  /** How a put replaces the value that it has read. By default, a put is unconditional. */
  readonly condition?: 'compare-and-set' | 'update';
}

/** The classes of request that the report counts. */
export const operations = [
  'get',
  'put',
  'delete',
  'add',
  'conditional',
  'large conditional',
] as const;
export type Operation = (typeof operations)[number];

export function operationOf({ kind, condition, paddingBytes }: Wish): Operation {
  if (condition === undefined) return kind;
  return paddingBytes === undefined ? 'conditional' : 'large conditional';
}

/** What the client reported about a request. */
export interface Told {
  readonly outcome: Call['outcome'];
  /** No later than the time the request was sent. */
  readonly startMs: number;
  /** The value that was read, or that a put wrote if it differs from the request's. */
  readonly text?: string | undefined;
  readonly version?: string;
  readonly isVersionTold?: boolean;
  /** The value that a conditional put replaced. */
  readonly replaced?: Call['replaced'];
  /** Set if a put's condition failed. The call is then recorded as a get. */
  readonly isUnmet?: boolean;
  /** The reads and rejected writes that a conditional put made before its outcome. */
  readonly steps?: readonly Step[];
  /** The errors of failed attempts, in order. */
  readonly errors: readonly string[];
}

export type Step = Omit<Call, 'client' | 'key' | 'level' | 'startMs'>;

export interface Caller {
  /** Names the kind of client in the history and the report. */
  readonly kind: string;
  /** Executes a request. Failures are reported in the result. */
  call(wish: Wish): Promise<Told>;
  /** Must be called with no request in flight. */
  stop(): Promise<void>;
}

/** Classifies an error. Only writes can be uncertain, because reads change nothing. */
export function outcomeOf(
  { mayHaveApplied }: { readonly mayHaveApplied: boolean },
  { kind }: Wish,
): Call['outcome'] {
  return mayHaveApplied && kind !== 'get' ? 'uncertain' : 'failed';
}

/** Summarizes an error so that the report can group similar failures. */
export function wordsOf({ code, details }: QuorateError): string {
  const { reason, replicas } = details;
  return [code, reason, replicas].filter((word) => word !== undefined).join(' ');
}

/** The value of a put: its text, or a JSON document. */
export function storedValueOf({ text, paddingBytes }: Wish): string | object {
  return paddingBytes === undefined ? text : { text, padding: 'x'.repeat(paddingBytes) };
}

/** The text that identifies a stored value. */
export function textOf(value: unknown): string | undefined {
  if (value === undefined) return undefined;
  return String(
    typeof value === 'object' && value !== null && 'text' in value ? value.text : value,
  );
}
