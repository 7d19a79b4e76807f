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

/** Characters that control a terminal, end a line or reorder text, other than line feeds and tabs. */
const controls = /[^\P{Cc}\n\t]|[\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Makes text safe for a terminal or a log. The escapes are JSON's, so a JSON line keeps its meaning. */
export function escapeControls(text: string): string {
  return text.replace(
    controls,
    (match) => `\\u${match.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
