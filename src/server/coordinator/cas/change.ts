import { decodeText, encodeText } from '../../../base/bytes.ts';
import { holds, isPresent } from '../../../model/condition.ts';
import type { ConditionalChange } from '../../../model/request.ts';
import { absentSince, expiringValue, type Value } from '../../../model/versioned-value.ts';
import type { Base } from './prepare-core.ts';

/** What a conditional write makes of what is there. Pure. */
export type Outcome =
  | {
      readonly kind: 'write';
      readonly value: Value | undefined;
      /** See Origin. */
      readonly restsOn: bigint | undefined;
      /** Of an addition. */
      readonly sum: bigint | undefined;
    }
  /** The condition does not hold, or there is no number to add to. */
  | { readonly kind: 'unmet' }
  /** That depends on whether a value has expired, and this node's clock cannot tell. */
  | { readonly kind: 'unjudged' };

/**
 * Applies a change to its base.
 *
 * @param judgedAtMs the time of day that decides what has expired, if this node's clock can tell.
 * @param expireTimeMs when the new value expires.
 */
export function applyChange(
  change: ConditionalChange,
  base: Base,
  judgedAtMs: number | undefined,
  expireTimeMs: number | undefined,
): Outcome {
  const { version, record } = base;
  if (change.kind === 'add') return add(change, base, judgedAtMs, expireTimeMs);
  const { condition, value } = change;
  const isMet = holds(condition, version, record, judgedAtMs);
  if (isMet === undefined) return { kind: 'unjudged' };
  if (!isMet) return { kind: 'unmet' };
  const isOnAbsence = condition.kind === 'absent' || record?.value === undefined;
  return {
    kind: 'write',
    value: value && expiringValue(value, expireTimeMs),
    restsOn: isOnAbsence ? absenceOf(base) : undefined,
    sum: undefined,
  };
}

function add(
  { by, headroom = 0n }: Extract<ConditionalChange, { readonly kind: 'add' }>,
  base: Base,
  judgedAtMs: number | undefined,
  expireTimeMs: number | undefined,
): Outcome {
  const { record } = base;
  const isThere = isPresent(record, judgedAtMs);
  if (isThere === undefined) return { kind: 'unjudged' };
  const found = isThere ? record?.value : undefined;
  if (found === undefined) {
    const value = expiringValue(numberValue(by, 'text'), expireTimeMs);
    return { kind: 'write', value, restsOn: absenceOf(base), sum: by };
  }
  const number = base.isWhole ? numberIn(found) : undefined;
  if (number === undefined) return { kind: 'unmet' };
  const sum = number + by;
  if (![sum, number - headroom, number + headroom].every(fitsInt64)) return { kind: 'unmet' };
  const value = expiringValue(numberValue(sum, found.kind), found.expireTimeMs);
  return { kind: 'write', value, restsOn: undefined, sum };
}

/** The whole number that a value is; `undefined` if it is none that fits into 64 bits. */
export function numberIn({ bytes }: Value): bigint | undefined {
  if (bytes.length > numberLengthMax) return undefined;
  const text = decodeText(bytes) ?? '';
  if (!/^-?\d+$/.test(text)) return undefined;
  const number = BigInt(text);
  return fitsInt64(number) ? number : undefined;
}

function fitsInt64(number: bigint): boolean {
  return BigInt.asIntN(64, number) === number;
}

/** The error message for an increment that cannot be applied to a value. */
export function incrementProblem(value: Value | undefined): string {
  return value !== undefined && numberIn(value) !== undefined
    ? 'the sum would not fit into 64 bits'
    : 'the key holds something else than a whole number of 64 bits';
}

const numberLengthMax = 20;

/** A number as a value of text, or of the kind that it had. */
export function numberValue(number: bigint, kind: Value['kind']): Value {
  return { kind, bytes: encodeText(String(number)) };
}

/** Since when a base says that its key is absent. */
function absenceOf({ version, record }: Base): bigint {
  return (record && absentSince(record)) ?? version?.clock ?? 0n;
}
