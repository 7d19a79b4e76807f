/** The optional expiry of a CSV row or a `{"key", "value"}` record. */
import { ttlMsMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { quote } from '../../../base/quote.ts';
import { parseDuration } from '../../../model/duration.ts';
import type { ReadContext } from './import-item.ts';
import { parseInstant } from './instant.ts';

/** The unit that each TTL field implies. */
const ttlUnits: Readonly<Record<string, string>> = { ttl: '', ttlms: 'ms', ttlseconds: 's' };

/** Normalized names of the fields that set an expiry. */
export const expiryFields: readonly string[] = [
  ...Object.keys(ttlUnits),
  'expiretime',
  'expiresat',
];

/** A field or column name without case, spaces and punctuation. */
export function normalizeName(name: string): string {
  return name.toLowerCase().replace(/[\s_()-]/g, '');
}

/** How databases print an expiry that is not set. */
const unset = /^(|null|\\N|infinity)$/i;
/** The zero time of Go, .NET and MySQL in any zone, and Go's as Unix time. */
const zeroTime = /^((0001-01-01|0000-12-31|0000-00-00)([T ].*)?|-62135596800(000){0,2})$/i;
/** Digits in groups of three, where the separator cannot be a decimal mark. */
const groupedNumber = /^[1-9]\d{0,2}(([\s'’]\d{3})+|(,\d{3}){2,}|(\.\d{3}){2,})$/;
/** A number whose only separator may be a decimal mark or group thousands. */
const ambiguousNumber = /^[1-9]\d{0,2}[.,]\d{3}(?![\d.,])/;

/** The expiry time in milliseconds, `undefined` if there is none, or the reason why it is invalid. */
export function readExpiry(
  fieldOf: (name: string) => string | undefined,
  { nowMs, warn }: ReadContext,
): number | undefined | string {
  const [name, other] = expiryFields.filter((each) => isSet(each, fieldOf(each)?.trim() ?? ''));
  if (name === undefined) return undefined;
  if (other !== undefined) warn(`${other} is ignored in records that also have ${name}`);
  const text = fieldOf(name)?.trim() ?? '';
  const unit = ttlUnits[name];
  if (unit === undefined) return readTime(text, warn);
  if (ambiguousNumber.test(text)) {
    const advice = 'write thousands without a separator, and fractions with a point';
    if (text.includes(',')) return `the comma in its TTL ${quote(text)} is ambiguous (${advice})`;
    warn(
      `the point in TTLs such as ${quote(text)} is read as a decimal point (${advice})`,
      'point',
    );
  }
  const amount = groupedNumber.test(text) ? text.replace(/\D/g, '') : text;
  // A unit in the text overrides that of the field, or `5m` under ttl_seconds would become `5ms`.
  return readTtl(/\d$/.test(amount) ? `${amount}${unit}` : amount, nowMs);
}

function isSet(name: string, text: string): boolean {
  return !unset.test(text) && (name in ttlUnits || !zeroTime.test(text));
}

function readTtl(text: string, nowMs: number): number | string {
  try {
    const ttlMs = parseDuration(text);
    if (ttlMs > 0 && ttlMs <= ttlMsMax) return Math.ceil(nowMs + ttlMs);
    return `its TTL ${quote(text)} is not between 1 ms and ten years`;
  } catch (error: unknown) {
    return `its TTL is invalid (${QuorateError.from(error).message})`;
  }
}

function readTime(text: string, warn: ReadContext['warn']): number | string {
  const timeMs = parseInstant(text, warn);
  if (typeof timeMs === 'number') return timeMs;
  return `its expiry ${quote(text)} ${timeMs} (write a time such as 2030-01-31T12:00:00Z)`;
}
