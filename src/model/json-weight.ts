import { valueBytesMax } from '../base/limits.ts';

const quote = 0x22;
const backslash = 0x5c;
const isPunctuation = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number('{}[],:'.includes(String.fromCharCode(byte))),
);
/** Allows for the fields around the value. */
const punctuationMax = valueBytesMax + 1_024;

/**
 * Whether the brackets, commas and colons of a JSON text alone exceed the size limit of a value.
 * Parsing takes up to 30 bytes of heap for each of them, so callers check this first.
 */
export function hasTooManyElements(text: Uint8Array): boolean {
  if (text.length <= punctuationMax) return false;
  let punctuation = 0;
  let isInString = false;
  for (let at = 0; at < text.length && punctuation <= punctuationMax; at++) {
    const byte = text[at] ?? 0;
    if (byte === quote) isInString = !isInString;
    else if (byte === backslash) at++;
    else if (!isInString) punctuation += isPunctuation[byte] ?? 0;
  }
  return punctuation > punctuationMax;
}
