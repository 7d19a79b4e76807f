/**
 * Keeps secrets out of messages that repeat invalid input. Code that knows it handles a secret must
 * not show it at all. This module covers a secret that was put in the wrong place.
 */

/** Shown in place of input that may contain a secret. */
export const redacted = '[redacted]';

/** Credentials before a host, a parameter that holds a secret, or a PEM key. */
const credentialsPattern = /:\/\/.*@|@.*:\d|(secret|token|password)=|PRIVATE KEY/is;
/** A change between upper case, lower case and digits. */
const transitionPattern = /[a-z](?=[A-Z\d])|[A-Z](?=[a-z\d])|\d(?=[A-Za-z])/g;
/** Longer input is not searched in full, because the patterns backtrack. */
const searchedLengthMax = 2_000;

/** Whether a text has the form of credentials, or contains a word that looks like a random token. */
export function mayContainSecret(text: string): boolean {
  const start = text.slice(0, searchedLengthMax);
  const words = start.match(/[\w+/=%-]{20,}/g) ?? [];
  return credentialsPattern.test(start) || words.some(looksRandom);
}

/** Returns the text, or a placeholder if it may contain a secret. */
export function redact(text: string): string {
  return mayContainSecret(text) ? redacted : text;
}

/** About 58% of the characters of a base64 token are transitions, and 47% of a hexadecimal one. */
function looksRandom(word: string): boolean {
  return (word.match(transitionPattern)?.length ?? 0) >= Math.max(word.length / 5, 6);
}
