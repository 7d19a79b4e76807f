import { minus, point, zero } from './json-layout.ts';

/** `String` uses an exponent for some numbers with more decimals. */
const decimalsMax = 6;

/**
 * Writes a number as `String` spells it, and returns the offset after it. Short numbers are written
 * digit by digit, because V8 keeps the strings of numbers in the old generation, where they cause
 * full garbage collections.
 */
export function writeNumber(output: Buffer, start: number, value: number): number {
  const size = Math.abs(value);
  for (let decimals = 0, scale = 1; decimals <= decimalsMax; decimals++, scale *= 10) {
    // Up to ten digits that divide back to the number are its shortest spelling. Digits that
    // overflow 31 bits do not divide back.
    const digits = Math.round(size * scale) | 0;
    if (digits / scale !== size) continue;
    if (value >= 0) return writeDecimal(output, start, digits, decimals);
    output[start] = minus;
    return writeDecimal(output, start + 1, digits, decimals);
  }
  return writeAscii(output, start, String(value));
}

/** Writes a non-negative integer with a point before its last `decimals` digits, as in `0.05`. */
function writeDecimal(output: Buffer, start: number, digits: number, decimals: number): number {
  let length = 0;
  for (let rest = digits; rest > 0 || length <= decimals; rest = (rest / 10) | 0) length++;
  const end = start + length + (decimals > 0 ? 1 : 0);
  const pointAt = start + length - decimals;
  let rest = digits;
  for (let at = end - 1; at >= start; at--) {
    if (at === pointAt) output[at] = point;
    else {
      output[at] = zero + (rest % 10);
      rest = (rest / 10) | 0;
    }
  }
  return end;
}

/** Returns the offset after the text. */
export function writeAscii(output: Buffer, start: number, text: string): number {
  for (let at = 0; at < text.length; at++) output[start + at] = text.charCodeAt(at);
  return start + text.length;
}
