import { redact } from './redact.ts';

const lengthMax = 80;

/**
 * Bounds a text that may repeat a caller's input. It keeps the end, where messages give their advice.
 * By default, the longest key fits in hexadecimal.
 */
export function shorten(text: string, keptMax = 2_100): string {
  if (text.length <= keptMax) return text;
  const half = Math.floor(keptMax / 2);
  return `${text.slice(0, half)}…${text.slice(text.length - half)}`;
}

/** Quotes user input for an error message: redacted, truncated, with invisible characters escaped. */
export function quote(input: string): string {
  return quoteUnredacted(redact(input));
}

/** Like {@link quote}, for accepted input that is not secret, such as a lock name with a UUID. */
export function quoteUnredacted(text: string): string {
  const shown = text
    .slice(0, lengthMax)
    .replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (match) => `\\u{${match.codePointAt(0)?.toString(16)}}`);
  return `"${shown}${text.length > lengthMax ? '…' : ''}"`;
}
