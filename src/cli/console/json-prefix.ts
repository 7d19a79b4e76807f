/** Checks JSON piece by piece, so that a line continues only if it can still become JSON. Pure. */
import { valueBytesMax } from '../../base/limits.ts';

/** The position within an unfinished JSON object or array. */
export interface JsonPrefix {
  readonly expected: 'value' | 'name' | ':' | ',';
  /** Whether the innermost bracket may close here. */
  readonly mayClose: boolean;
  readonly brackets: Brackets | undefined;
}

/** The unclosed brackets, innermost first. */
interface Brackets {
  readonly closer: '}' | ']';
  readonly depth: number;
  readonly outer: Brackets | undefined;
}

/** Where a scan stopped: after the JSON, at the first invalid token, or at the end of the text. */
export interface JsonScan {
  readonly end: number;
  readonly state: 'closed' | 'invalid' | JsonPrefix;
}

const beforeJson: JsonPrefix = { expected: 'value', mayClose: false, brackets: undefined };
const tokenPattern = /[ \t\r\n]*("[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+|.|$)/sy;

/**
 * Scans from an opening bracket, or continues a prefix. Closed JSON must also end its word.
 *
 * @param failed one mark for each position of the text, shared by its scans. It marks nested brackets
 *   that start no JSON word either, because scanning again from each would take quadratic time.
 */
export function scanJson(
  text: string,
  start: number,
  failed: Uint8Array,
  before = beforeJson,
): JsonScan {
  if (failed[start]) return { end: start, state: 'invalid' };
  const openers: number[] = [];
  /** A bracket counts as failed until it is closed at the end of a word. */
  const mark = (token: string, end: number): void => {
    if (token === '}' || token === ']')
      failed[openers.pop() ?? start] = endsWord(text, end) ? 0 : 1;
    if (token !== '{' && token !== '[') return;
    openers.push(end - 1);
    failed[end - 1] = 1;
  };
  for (let end = start, prefix = before; ;) {
    tokenPattern.lastIndex = end;
    const token = tokenPattern.exec(text)?.[1] ?? '';
    end = tokenPattern.lastIndex;
    if (token === '') return { end, state: prefix };
    const next = prefixAfter(token, prefix);
    if (next === undefined) return { end: end - token.length, state: 'invalid' };
    if (next.brackets === undefined)
      return { end, state: endsWord(text, end) ? 'closed' : 'invalid' };
    mark(token, end);
    prefix = next;
  }
}

function endsWord(text: string, end: number): boolean {
  return !/\S/.test(text[end] ?? '');
}

function prefixAfter(token: string, prefix: JsonPrefix): JsonPrefix | undefined {
  const { expected, mayClose, brackets } = prefix;
  if (mayClose && token === brackets?.closer) {
    return { expected: ',', mayClose: true, brackets: brackets.outer };
  }
  if (expected === ':' || expected === ',') {
    if (token !== expected) return undefined;
    const isName = token === ',' && brackets?.closer === '}';
    return { expected: isName ? 'name' : 'value', mayClose: false, brackets };
  }
  if (expected === 'name') {
    const isName = token.startsWith('"') && isScalar(token);
    return isName ? { expected: ':', mayClose: false, brackets } : undefined;
  }
  return prefixAfterValue(token, brackets);
}

function prefixAfterValue(token: string, brackets: Brackets | undefined): JsonPrefix | undefined {
  const depth = (brackets?.depth ?? 0) + 1;
  // Deeper JSON cannot fit in a value, and its brackets alone could exhaust the heap.
  if (depth > valueBytesMax) return undefined;
  if (token === '{') {
    return { expected: 'name', mayClose: true, brackets: { closer: '}', depth, outer: brackets } };
  }
  if (token === '[') {
    return { expected: 'value', mayClose: true, brackets: { closer: ']', depth, outer: brackets } };
  }
  return isScalar(token) ? { expected: ',', mayClose: true, brackets } : undefined;
}

function isScalar(token: string): boolean {
  try {
    JSON.parse(token);
    return true;
  } catch {
    return false;
  }
}
