/**
 * Parses and serializes JSON without rounding long integers, such as 64-bit IDs. In every other respect
 * the output equals that of `JSON.stringify`.
 *
 * Node.js 20 lacks `JSON.rawJSON`, so a string stands in for each such number. The string begins with an
 * unpaired surrogate, which no valid key or value contains.
 */

const tokenPattern = /\\.|"|(?<![\d.e+-])-?\d{16}[\d.e+-]*/gi;
const placeholderPattern = /"\\udc00([\d.eE+-]{16,})"/g;

/**
 * Parses valid JSON for {@link stringifyExact}.
 *
 * @returns `undefined` if `JSON.parse` would lose no digit of a long integer.
 */
export function parseIfRounded(text: string): unknown {
  if (!/\d{16}/.test(text)) return undefined;
  let isInString = false;
  let marked = '';
  let copiedTo = 0;
  for (const { 0: token, index } of text.matchAll(tokenPattern)) {
    if (token === '"') isInString = !isInString;
    else if (!isInString && digitsOf(token) !== digitsOf(String(Number(token)))) {
      marked += `${text.slice(copiedTo, index)}"\\udc00${token}"`;
      copiedTo = index + token.length;
    }
  }
  return marked === '' ? undefined : JSON.parse(marked + text.slice(copiedTo));
}

/** Serializes a value, parts of which may come from {@link parseIfRounded}. */
export function stringifyExact(json: unknown): string {
  return JSON.stringify(json).replace(placeholderPattern, '$1');
}

/** The significant digits of a number. */
function digitsOf(number: string): string | undefined {
  return /[1-9](?:\d*[1-9])?/.exec(number.replace(/\.|e.*/gi, ''))?.[0];
}
