import { redact } from './redact.ts';

const lengthMax = 80;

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
