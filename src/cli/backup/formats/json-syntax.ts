/** Names the common causes of invalid JSON that a parser's own message does not reveal. */
import { visible } from '../../framework/terminal.ts';

const sampledCharacters = 65_536;

/** The reason why the input cannot continue with this text, if it starts a comment or a code fence. */
export function foreignSyntaxAt(text: string): string | undefined {
  if (/^(\/[/*]|#)/.test(text)) return 'comments are not allowed (remove them)';
  return /^(```|~~~)/.test(text) ? 'a Markdown code fence is not allowed (remove it)' : undefined;
}

/** The likely reason why a text is not valid JSON, if one is known. */
export function invalidJsonCause(text: string): string | undefined {
  const syntax = withoutStrings(text);
  if (/(^|[:,[]) ?-?(NaN|Infinity)\b/.test(syntax))
    return 'NaN and Infinity are not JSON (write null or a string)';
  return foreignSyntaxAt(/\/[/*]|^(#|```|~~~)/.exec(syntax)?.[0] ?? '');
}

/**
 * Names the syntax error of an object or array, in parentheses. Empty for text of any other kind.
 *
 * @param error the error of `JSON.parse`.
 */
export function syntaxSuffix(text: string, error: unknown): string {
  if (!/^\s*[[{]/.test(text)) return '';
  const syntax = withoutStrings(text);
  const { message } = error as Error;
  if (/,\s*[\]}]/.test(syntax) || (message.includes('after JSON') && text.trimEnd().endsWith(',')))
    return ' (remove the trailing comma)';
  if (syntax.includes("'")) return ' (strings need double quotes)';
  // The rest of the parser's message quotes the input, which may be secret, or counts its own lines.
  const [reason = ''] = message.split(/, (?:\.\.\.)?"| \(line /, 1);
  return ` (${visible(reason.replace(' in JSON', '').replace(/^./, (first) => first.toLowerCase()))})`;
}

/** The start of a text, with every string emptied. */
function withoutStrings(text: string): string {
  // Escapes go first, so that strings need no backtracking.
  return text
    .slice(0, sampledCharacters)
    .replace(/\\./g, '')
    .replace(/"[^"]*("|$)/g, '""');
}
