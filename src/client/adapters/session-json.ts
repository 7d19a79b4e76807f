/**
 * Keeps the digits of long numbers that another service has stored in a session. express-session cannot
 * hash a `bigint`, so requests see such a number rounded, but it must not be stored that way.
 */
import { QuorateError } from '../../base/quorate-error.ts';

const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d[\d.e+-]*)/gi;
/** A double keeps any 15 digits. */
const longNumber = /[\d.]{16}/;

/** @param map also receives the last string before the number, which is usually its member's name. */
function mapNumbers(json: string, map: (digits: string, name: string) => string): string {
  let name = '';
  return json.replace(stringOrNumber, (token, digits) => {
    if (digits) return map(digits, name);
    name = token;
    return token;
  });
}

/** Replaces the cookie of a stored session. */
export function withCookie(stored: string, cookie: unknown): string {
  if (!longNumber.test(stored)) return JSON.stringify({ ...JSON.parse(stored), cookie });
  const numbers: string[] = [];
  const parse = (json: string) => JSON.parse(mapNumbers(json, (n) => `${numbers.push(n) - 1}`));
  const session = { ...parse(stored), cookie: parse(JSON.stringify({ cookie })).cookie };
  return mapNumbers(JSON.stringify(session), (index) => `${numbers[Number(index)]}`);
}

/** Restores the numbers that parsing `stored` has rounded. @throws QuorateError INVALID_VALUE */
export function withStoredDigits(json: string, stored = ''): string {
  if (!longNumber.test(stored)) return json;
  const originals = new Map<string, Set<string>>();
  // A short number, such as 1 for 1.00000000000000000001, may also occur in an unrelated member.
  const idOf = (rounded: string, name: string) => (longNumber.test(rounded) ? '' : name) + rounded;
  mapNumbers(stored, (digits, name) => {
    const id = idOf(String(Number(digits)), name);
    originals.set(id, (originals.get(id) ?? new Set<string>()).add(digits));
    return digits;
  });
  return mapNumbers(json, (rounded, name) => {
    const spellings = [...(originals.get(idOf(rounded, name)) ?? [])];
    const [digits = rounded, other] = spellings.some((n) => longNumber.test(n)) ? spellings : [];
    if (other === undefined) return digits;
    const message =
      'the session has long numbers that JavaScript cannot tell apart: store them as text';
    throw QuorateError.invalid('value', message, 'INVALID_VALUE');
  });
}
