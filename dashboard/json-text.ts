/** Changes the whitespace of JSON text without changing a digit, an escape or the order of members. */

/** Whether valid JSON is spelled exactly as `JSON.stringify` would spell it, so that parsing is lossless. */
function isCanonicalJson(text: string): boolean {
  return JSON.stringify(JSON.parse(text)) === text;
}

/** Indents canonical JSON. Any other JSON is returned as it is. */
export function indentJson(text: string): string {
  return isCanonicalJson(text) ? JSON.stringify(JSON.parse(text), undefined, 2) : text;
}

/** Removes the whitespace between the tokens of valid JSON. */
export function compactJson(text: string): string {
  return text.replace(/("(?:[^"\\]|\\.)*")|\s+/g, '$1');
}
