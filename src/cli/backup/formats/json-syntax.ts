/** Names the common causes of invalid JSON that a parser's own message does not reveal. */

const sampledCharacters = 65_536;

/** The reason why JSON cannot continue with this text, if it starts a comment or a code fence. */
export function foreignSyntaxAt(text: string): string | undefined {
  if (/^(\/[/*]|#)/.test(text)) return 'comments are not allowed (remove them)';
  return /^(```|~~~)/.test(text) ? 'a Markdown code fence is not allowed (remove it)' : undefined;
}

/** The likely reason why a text is not valid JSON, if one is known. */
export function invalidJsonCause(text: string): string | undefined {
  // Escapes go first, so that strings need no backtracking.
  const syntax = text
    .slice(0, sampledCharacters)
    .replace(/\\./g, '')
    .replace(/"[^"]*("|$)/g, '""');
  if (/[\]}][ \t]*\r\s{0,80}[[{]/.test(syntax))
    return 'its records end with a carriage return (end lines with a line feed)';
  if (/(^|[:,[]) ?-?(NaN|Infinity)\b/.test(syntax))
    return 'NaN and Infinity are not JSON (write null or a string)';
  return foreignSyntaxAt(/\/[/*]|^(#|```|~~~)/.exec(syntax)?.[0] ?? '');
}
