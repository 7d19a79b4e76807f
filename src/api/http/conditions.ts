import { QuorateError } from '../../base/quorate-error.ts';
import type { Condition } from '../../model/condition.ts';
import { formatVersion, parseExpectedVersion, type Version } from '../../model/version.ts';
import type { HttpRequest } from './route.ts';

/** Versions as the tags of HTTP, and the headers that make a request depend on one. */
export function etagOf(version: Version | undefined): string {
  return `"${formatVersion(version)}"`;
}

/** Whether `If-None-Match` names the version that is there. */
export function isKnown({ headers }: HttpRequest, version: Version): boolean {
  const tags = tagsIn(headers['if-none-match']);
  return tags.includes(etagOf(version)) || tags.includes('*');
}

/** Proxies that compress answers mark their tags as weak. */
function tagsIn(header = ''): readonly string[] {
  return header.split(',').map((tag) => tag.trim().replace(/^W\//, ''));
}

/**
 * What a write requires of what is there; `undefined` if nothing.
 *
 * @throws QuorateError INVALID_ARGUMENT, or UNIMPLEMENTED for a condition that cannot be kept: the write
 * must not be done as if there were none.
 */
export function conditionIn({ headers }: HttpRequest): Condition | undefined {
  const { 'if-match': match, 'if-none-match': noneMatch } = headers;
  if (headers['if-unmodified-since'] !== undefined) throw unkept('If-Unmodified-Since');
  if (noneMatch !== undefined) {
    if (noneMatch.trim() === '*' && match === undefined) return { kind: 'absent' };
    throw unkept('If-None-Match other than *');
  }
  if (match === undefined) return undefined;
  const [tag = '', ...others] = tagsIn(match);
  if (others.length > 0) throw unkept('If-Match with several versions');
  if (tag === '*') return { kind: 'present' };
  const version = parseExpectedVersion(tag.replace(/^"(.*)"$/, '$1'));
  if (version !== undefined) return { kind: 'version', version };
  throw QuorateError.invalid('if-match', `If-Match is ${match}: give the ETag of an answer, or *`);
}

function unkept(what: string): QuorateError {
  const message = `a write cannot depend on ${what}: nothing was written. Use If-None-Match: * or If-Match with one version`;
  return new QuorateError('UNIMPLEMENTED', { mayHaveApplied: false }, message);
}
