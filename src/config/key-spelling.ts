import { decodeText, parseHex } from '../base/bytes.ts';
import { QuorateError } from '../base/quorate-error.ts';
import { type KeySpelling, keyBytes } from '../model/key-bytes.ts';

/**
 * Key syntax for the command line, the console, HTTP queries and the users file: text, or
 * `hex:00ff` for a key that is not printable. Formatting and parsing round-trip.
 */

const hexPrefix = 'hex:';

/**
 * Parses a key entered by a user.
 *
 * @throws QuorateError CONFIGURATION if it is empty or not hexadecimal after `hex:`.
 */
export function parseKey(spelling: string): KeySpelling {
  if (spelling === '') throw invalidKey('a key cannot be empty: write text, or hex: and digits');
  if (!spelling.startsWith(hexPrefix)) return spelling;
  const bytes = parseHex(spelling.slice(hexPrefix.length));
  if (bytes !== undefined && bytes.length > 0) return bytes;
  throw invalidKey(
    `"${spelling}" is not hexadecimal: write pairs of 0-9 a-f after hex:; the text itself is ${formatHexKey(spelling)}`,
  );
}

/** Formats a key so that {@link parseKey} gives the same key. */
export function formatKey(key: KeySpelling): string {
  const text = typeof key === 'string' ? key : decodeText(key);
  return text === undefined || text.startsWith(hexPrefix) || unprintable.test(text)
    ? formatHexKey(key)
    : text;
}

/** Characters that control a terminal, end a line or reverse the direction of text. */
const unprintable = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/u;

/** Formats any key as hexadecimal digits. Avoids `Buffer`, because the dashboard calls it too. */
export function formatHexKey(key: KeySpelling): string {
  const bytes = keyBytes(key);
  return bytes.reduce((text, byte) => text + byte.toString(16).padStart(2, '0'), hexPrefix);
}

function invalidKey(message: string): QuorateError {
  return new QuorateError('CONFIGURATION', { field: 'key' }, message);
}
