/** The optional expiry of a CSV row or a `{"key", "value"}` record. */
import { ttlMsMax } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { quote } from '../../../base/quote.ts';
import { parseDuration } from '../../../model/duration.ts';
import { parseZonedTime } from '../../../runtime/format-time.ts';
import type { ReadContext } from './import-item.ts';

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

/** The expiry time in milliseconds, `undefined` if there is none, or the reason why it is invalid. */
export function readExpiry(
  fieldOf: (name: string) => string | undefined,
  { nowMs, warn }: ReadContext,
): number | undefined | string {
  const [name, other] = expiryFields.filter((each) => fieldOf(each)?.trim());
  if (name === undefined) return undefined;
  if (other !== undefined) warn(`${other} is ignored in records that also have ${name}`);
  const text = fieldOf(name)?.trim() ?? '';
  const unit = ttlUnits[name];
  return unit === undefined ? readTime(text) : readTtl(`${text}${unit}`, nowMs);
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

function readTime(text: string): number | string {
  const timeMs = parseZonedTime(text);
  if (timeMs !== undefined) return timeMs;
  return `its expiry ${quote(text)} is not a time with a zone, such as 2030-01-31T12:00:00Z`;
}
