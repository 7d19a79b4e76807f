/**
 * Parses `role NAME VERBS [PREFIX]` in the users file. A line that could grant more or less than
 * intended is rejected. A prefix in double quotes is a JSON string, taken literally.
 */
import { encodeText } from '../base/bytes.ts';
import { quote } from '../base/quote.ts';
import { keyBytes } from '../model/key-bytes.ts';
import { formatKey, parseKey } from './key-spelling.ts';
import { isNodeName } from './replicas-file.ts';
import { errorAt, type SourceLine } from './source-line.ts';

const keyVerbs = ['read', 'write'] as const;

/** An operation that is granted per key prefix. */
export type KeyVerb = (typeof keyVerbs)[number];

/** Roles that exist without being declared. */
export const builtInRoles: readonly string[] = ['admin', 'status'];

/** The permission that one line adds to a role. */
export interface Grant {
  readonly role: string;
  readonly verbs: readonly KeyVerb[];
  readonly prefix: Uint8Array;
}

/**
 * @param words the words after `role`.
 * @param comment the rest of the line from its `#`, or empty.
 * @throws QuorateError CONFIGURATION naming the file and line.
 */
export function parseRole(words: readonly string[], comment: string, source: SourceLine): Grant {
  const [role = '', verbList = '', prefix, ...rest] = words;
  if (verbList.endsWith(',') || /^,?(read|write)$/i.test(prefix ?? '')) {
    const fix = 'write read,write without spaces, and quote a prefix that is named like a verb';
    throw errorAt(source, `ambiguous list of verbs: ${fix}`);
  }
  if (verbList === '' || rest.length > 0) {
    const rule = 'one prefix per line, in double quotes if it contains spaces';
    throw errorAt(source, `write "role NAME read,write PREFIX": ${rule}`);
  }
  if (!isNodeName(role) || builtInRoles.includes(role)) {
    throw errorAt(source, `${quote(role)} is not a valid role name`);
  }
  const verbs = verbList.split(',').map((word) => {
    const verb = keyVerbs.find((each) => each === word.toLowerCase());
    if (verb !== undefined) return verb;
    throw errorAt(source, `${quote(word)} is not a permission: use ${keyVerbs.join(', ')}`);
  });
  if (prefix === undefined && /^#(?!\s)/.test(comment)) {
    const cause = 'could be a prefix, or a comment on a line that grants all keys';
    const fix = 'put a prefix in double quotes, or a space after the # of a comment';
    throw errorAt(source, `${quote(comment)} ${cause}: ${fix}`);
  }
  const bytes = prefix === undefined ? new Uint8Array() : parsePrefix(prefix, source);
  return { role, verbs, prefix: bytes };
}

const likelyMistakes: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [
    /\*|%$|^\^/,
    'there are no wildcards, and a prefix already covers every key that starts with it',
  ],
  [/[,;]/, 'a line takes one prefix, not a list'],
  [/^["'`‘“„]|["'`’”]$/, 'only straight double quotes enclose a prefix'],
  [/[\p{C}\ufffd]/u, 'it contains an invisible character or invalid UTF-8'],
];

function parsePrefix(word: string, source: SourceLine): Uint8Array {
  if (/^".*"$/s.test(word)) return encodeText(parseQuotedPrefix(word, source));
  const [, cause] = likelyMistakes.find(([pattern]) => pattern.test(word)) ?? [];
  if (cause !== undefined) {
    const fix = 'Correct it, or put it in double quotes to match it literally';
    throw errorAt(source, `the prefix ${quote(word)} is ambiguous: ${cause}. ${fix}`);
  }
  try {
    const key = parseKey(word);
    return keyBytes(key);
  } catch {
    throw errorAt(source, `${quote(word)} is not hexadecimal: write pairs of 0-9 a-f after hex:`);
  }
}

function parseQuotedPrefix(word: string, source: SourceLine): string {
  if (word === '""') throw errorAt(source, 'the prefix is empty: omit it to grant all keys');
  if (word.includes('\ufffd')) throw errorAt(source, 'invalid UTF-8: save the file as UTF-8');
  try {
    return JSON.parse(word) as string;
  } catch {
    throw errorAt(
      source,
      'a quoted prefix must be one JSON string: escape " as \\" and \\ as \\\\',
    );
  }
}

/** Formats a non-empty prefix so that a role line reads it back unchanged. */
export function formatPrefix(prefix: Uint8Array): string {
  const text = formatKey(prefix);
  return /^(?!(read|write)$)[\w:/.@-]+$/i.test(text) ? text : JSON.stringify(text);
}
