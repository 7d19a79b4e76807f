/** What a client gets back, in plain types, and how it is read from the contract's. Times are milliseconds. */
import type {
  ChangeRingResponse,
  Entry,
  HintTarget,
} from '../../../generated/quorate/v1/cluster.ts';
import type {
  GetResponse,
  IncrementResponse,
  KeyValue,
  PutResponse,
} from '../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { Explanation } from '../../model/request.ts';
import type { ClusterAnswer } from '../../wire/cluster-proto.ts';
import { explanationFromWire } from '../../wire/explanation-proto.ts';
import { type PlainKey, plainKeyFromWire, spellingToWire } from '../../wire/key-proto.ts';
import {
  type ExactValueForm,
  type PlainValue,
  plainFromResponse,
  plainToWire,
} from '../../wire/value-proto.ts';
import { durationToMs, timestampToMs, timestampToWire } from '../../wire/version-proto.ts';

export type { ClusterAnswer, Explanation, PlainValue };

/** What a key has, or that it has nothing. */
export interface KeyEntry<T> {
  /** `undefined` if the key is absent. */
  readonly value: T | undefined;
  /**
   * The version of what was read or of its deletion, empty if the key was never written. An opaque
   * text: a newer version compares greater.
   */
  readonly version: string;
  /** When the version was made, in milliseconds since 1970, by the clock of its coordinator. */
  readonly writeTimeMs: number | undefined;
  /** When the value expires or has expired; `undefined` if it never does. */
  readonly expireTimeMs: number | undefined;
  /** Which replicas said what, if that was asked for. */
  readonly explanation: Explanation | undefined;
}

/** The answer to a get, with the value as it was written. */
export type GetAnswer = KeyEntry<PlainValue>;

/** A put or a delete that is done, and the version it made. */
export type Written = Omit<KeyEntry<never>, 'value' | 'expireTimeMs'>;

/**
 * What became of a write with a condition: it was applied, or the condition did not hold, and `current`
 * is what is there instead, as a get would have read it.
 */
export type WriteOutcome<T> =
  | (Written & { readonly applied: true; readonly current?: undefined })
  | { readonly applied: false; readonly current: KeyEntry<T>; readonly version?: undefined };

export function getAnswer(response: GetResponse): GetAnswer {
  return {
    value: plainFromResponse(response),
    expireTimeMs: timestampToMs(response.expireTime),
    ...writeAnswer(response),
  };
}

export function writeAnswer(
  response: Pick<PutResponse, 'version' | 'writeTime' | 'explanation'>,
): Written {
  return {
    version: response.version,
    writeTimeMs: timestampToMs(response.writeTime),
    explanation: explanationFromWire(response.explanation),
  };
}

/** A number after an addition. */
export interface Sum extends Omit<KeyEntry<number>, 'value' | 'writeTimeMs'> {
  readonly value: number;
}

/** The answer to any request for one key: an entry, or what became of a write. */
export type KeyAnswer = GetAnswer | Written | WriteOutcome<PlainValue>;

/**
 * The answer to a write with a condition.
 *
 * @throws QuorateError UNIMPLEMENTED if the node did not see the condition.
 */
export function outcomeAnswer(response: PutResponse): WriteOutcome<PlainValue> {
  const { applied, current } = response;
  if (applied) return { applied, ...writeAnswer(response) };
  if (current !== undefined) return { applied: false, current: getAnswer(current) };
  const sentence =
    'the node is too old to know conditions, and has written without looking: update it';
  throw new QuorateError('UNIMPLEMENTED', { mayHaveApplied: true }, sentence);
}

/** The answer to an increment: the sum as a get would show it. */
export function sumAnswer({ value = 0n, expireTime, ...rest }: IncrementResponse): GetAnswer {
  return {
    value: { kind: 'text', text: String(value) },
    expireTimeMs: timestampToMs(expireTime),
    ...writeAnswer({ ...rest, writeTime: undefined }),
  };
}

/** Where a key lives. */
export interface LocateAnswer {
  readonly token: number;
  readonly preferenceList: readonly string[];
  readonly ringEpoch: number;
}

/** A key of a list or a watch, with its value. */
export interface ListedAnswer extends Omit<GetAnswer, 'explanation'> {
  readonly key: PlainKey;
}

export function listedAnswer(
  entry: Omit<KeyValue, 'found' | 'keyForm' | 'valueForm'> & Pick<Entry, 'keyForm' | 'valueForm'>,
): ListedAnswer {
  return {
    key: plainKeyFromWire(entry.keyForm),
    value: plainFromResponse(entry),
    version: entry.version,
    writeTimeMs: timestampToMs(entry.writeTime),
    expireTimeMs: timestampToMs(entry.expireTime),
  };
}

/** One key as one node holds it; a tombstone has no value. */
export interface EntryAnswer extends ListedAnswer {
  readonly token: number;
}

export function entryAnswer(entry: Entry): EntryAnswer {
  return { ...listedAnswer(entry), token: entry.token ?? 0 };
}

/** A record that is brought back: a tombstone if it has no value. */
export type ImportedEntry = Pick<
  EntryAnswer,
  'key' | 'value' | 'version' | 'writeTimeMs' | 'expireTimeMs'
>;

/** The entry that brings a record back. */
export function importedEntry(entry: ImportedEntry): Entry {
  const { key, value, version, writeTimeMs, expireTimeMs } = entry;
  return {
    keyForm: spellingToWire(key),
    valueForm: value && exactValueForm(value),
    tombstone: value === undefined,
    version,
    writeTime: timestampToWire(writeTimeMs),
    expireTime: timestampToWire(expireTimeMs),
    token: undefined,
  };
}

function exactValueForm(value: PlainValue): ExactValueForm {
  const isExact = value.kind !== 'json' || value.text === undefined;
  return isExact ? plainToWire(value) : { $case: 'jsonText', value: value.text };
}

/** The missed writes that one node keeps for another. */
export interface HintTargetAnswer {
  readonly node: string;
  readonly count: number;
  readonly bytes: number;
  readonly oldestAgeMs: number | undefined;
  readonly dirtyTokens: readonly number[];
  readonly dropped: number;
}

export function hintTargetAnswer(target: HintTarget): HintTargetAnswer {
  const { count, bytes, dropped, oldestAge, ...same } = target;
  return {
    ...same,
    count: Number(count),
    bytes: Number(bytes),
    dropped: Number(dropped),
    oldestAgeMs: durationToMs(oldestAge),
  };
}

/** A plan for the ring, or what has begun. */
export type RingPlanAnswer = ChangeRingResponse;
