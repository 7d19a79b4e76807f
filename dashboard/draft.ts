/** Converts between a stored value and the editor's content, so that saving changes only what was edited. */
import { compactJson, indentJson } from './json-text.ts';
import type { KeyResponse } from './key-call.ts';

export type ValueKind = 'text' | 'json';

/** The content of the editor. */
export interface Draft {
  /** Has LF line endings, because a text area converts all others. */
  readonly value: string;
  readonly kind: ValueKind;
  /** A duration such as `60s`, empty for no expiry, {@link keepTtl} or {@link undecided}. */
  readonly ttl: string;
  /** The line ending to store, or {@link undecided}. */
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
/** A choice that the user must make: the TTL if an expiring original is gone, or one of mixed line endings. */
export const undecided = 'undecided';

/** @param stored the state of the key that the user has seen, if any. */
export function draftOf(stored: KeyResponse | undefined, edits: Edits = {}): Draft {
  const { found = false, value = '', valueIsJson, rawValue, expireTime } = stored ?? {};
  const shown = valueIsJson ? indentJson(value) : value;
  const lineEndings = lineEndingsOf(value);
  const canKeepTtl = found && expireTime !== undefined;
  const { hadTtl, ttl, ...edited } = edits;
  const defaultTtl = canKeepTtl ? keepTtl : hadTtl && !found ? undecided : '';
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

/**
 * The line ending of a draft after text is pasted into it; `undefined` if the text has one line.
 *
 * @param kept the text of the editor that the paste does not replace.
 */
export function lineEndingAfterPaste(
  { lineEnding }: Draft,
  kept: string,
  pasted: string,
): string | undefined {
  const endings = lineEndingsOf(pasted);
  const agrees = endings.length === 1 && (!kept.includes('\n') || endings[0] === lineEnding);
  return agrees || endings.length === 0 ? endings[0] : undecided;
}

/** Whether the stored text will have line endings. */
export function hasLines({ value, kind, isIndented }: Draft): boolean {
  return value.includes('\n') && !(kind === 'json' && isIndented);
}

const lineEndingsOf = (text: string): readonly string[] => [...new Set(text.match(/\r\n?|\n/g))];

/** Why a draft cannot be saved; `undefined` if it can. */
export function problemOf(draft: Draft): string | undefined {
  const { value, kind, ttl, lineEnding, refusal } = draft;
  if (refusal !== undefined) return refusal;
  if (ttl === undecided) return 'The key has no expiry time to keep: choose an expiry.';
  if (lineEnding === undecided && hasLines(draft))
    return 'The pasted text mixes line endings: choose the one to store.';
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
