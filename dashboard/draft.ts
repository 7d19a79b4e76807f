/** Converts between a stored value and the editor's content, so that saving changes only what was edited. */
import { compactJson, indentJson } from './json-text.ts';
import type { KeyResponse } from './key-call.ts';

export type ValueKind = 'text' | 'json';

/** The content of the editor. */
export interface Draft {
  /** Has LF line endings, because a text area converts all others. */
  readonly value: string;
  readonly kind: ValueKind;
  /** A duration such as `60s`, empty for no expiry, {@link keepTtl} or {@link undecidedTtl}. */
  readonly ttl: string;
  /** The line ending to store. */
  readonly lineEnding: string;
  /** Whether the editor has indented compact JSON. */
  readonly isIndented: boolean;
  /** Whether the key has an expiry time to keep. */
  readonly canKeepTtl: boolean;
  /** Why the editor cannot represent the stored value. */
  readonly refusal?: string | undefined;
}

/** The fields of a draft that no longer follow the stored value. */
export type Edits = Partial<Omit<Draft, 'canKeepTtl' | 'refusal'>> & {
  /** Whether the value from which the edit started had an expiry time. */
  readonly hadTtl?: boolean;
};

/** The TTL choice that keeps the current expiry time. */
export const keepTtl = 'keep';
/** The TTL of a draft whose expiring original is gone, until the user chooses one. */
export const undecidedTtl = 'undecided';

/** @param stored the state of the key that the user has seen, if any. */
export function draftOf(stored: KeyResponse | undefined, edits: Edits = {}): Draft {
  const { found = false, value = '', valueIsJson, rawValue, expireTime } = stored ?? {};
  const shown = valueIsJson ? indentJson(value) : value;
  const lineEndings = [...new Set(value.match(/\r\n?|\n/g))];
  const canKeepTtl = found && expireTime !== undefined;
  const { hadTtl, ttl, ...edited } = edits;
  const defaultTtl = canKeepTtl ? keepTtl : hadTtl && !found ? undecidedTtl : '';
  const problem =
    rawValue !== undefined ? 'is bytes' : lineEndings.length > 1 && 'has mixed line endings';
  return {
    value: shown.replace(/\r\n?/g, '\n'),
    kind: valueIsJson ? 'json' : 'text',
    lineEnding: lineEndings[0] ?? '\n',
    isIndented: shown !== value,
    ...edited,
    ttl: ttl === undefined || ttl === keepTtl ? defaultTtl : ttl,
    canKeepTtl,
    refusal: problem
      ? `The stored value ${problem}, which this editor cannot keep. Change it with quorate put.`
      : undefined,
  };
}

/** Adds a change to the edits. The text follows the stored value until the user changes it. */
export function withEdit(
  stored: KeyResponse | undefined,
  edits: Edits | undefined,
  change: Edits,
): Edits {
  const all = { ...edits, ...change };
  if (!stored?.found) return all;
  const { kind, lineEnding, isIndented, canKeepTtl } = draftOf(stored);
  const format = all.value === undefined ? {} : { kind, lineEnding, isIndented };
  return { ...format, hadTtl: canKeepTtl, ...all };
}

/** The edits to apply to a key. A line ending is invisible, so it never moves to another key. */
export function editsFor(key: string, unsaved: (Edits & { key: string }) | undefined): Edits {
  if (unsaved === undefined) return {};
  const { lineEnding: _lineEnding, ...visible } = unsaved;
  return unsaved.key === key ? unsaved : visible;
}

/** Why a draft cannot be saved; `undefined` if it can. */
export function problemOf({ value, kind, ttl, refusal }: Draft): string | undefined {
  if (refusal !== undefined) return refusal;
  if (ttl === undecidedTtl) return 'The key has no expiry time to keep: choose an expiry.';
  if (/\p{Cs}/u.test(value))
    return 'The value has an unpaired surrogate, which UTF-8 cannot encode.';
  try {
    if (kind === 'json') JSON.parse(value);
    return undefined;
  } catch (error: unknown) {
    return `This is not JSON: ${error}`;
  }
}

/** The text to store for a draft that has no {@link problemOf | problem}. */
export function storedTextOf({ value, kind, lineEnding, isIndented }: Draft): string {
  return kind === 'json' && isIndented ? compactJson(value) : value.replaceAll('\n', lineEnding);
}
