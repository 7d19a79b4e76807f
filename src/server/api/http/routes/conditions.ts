/** Versions as entity tags, and the conditional request headers of RFC 9110, section 13. */
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { Condition } from '../../../../model/condition.ts';
import { formatVersion, parseExpectedVersion, type Version } from '../../../../model/version.ts';
import type { HttpRequest } from '../core/route.ts';

export function etagOf(version: Version | undefined): string {
  return `"${formatVersion(version)}"`;
}

/** Whether an `If-Match` or `If-None-Match` header lists the version of an existing value. */
export function listsVersion(header: string | undefined, version: Version): boolean {
  const accepted = ['*', etagOf(version), formatVersion(version)];
  return tagsIn(header).some((tag) => accepted.includes(tag));
}

/** Weak tags count as strong, because proxies that compress responses weaken their tags. */
function tagsIn(header = ''): readonly string[] {
  return (header.match(/(?:W\/)?"[^"]*"|[^\s,]+/g) ?? []).map((tag) => tag.replace(/^W\//, ''));
}

/**
 * Returns the conditions of a write, of which one must hold; `undefined` for an unconditional write.
 * The list is empty if `If-Match` contains only tags that are not versions, which can never match.
 *
 * @throws QuorateError INVALID_ARGUMENT, or UNIMPLEMENTED for a condition that cannot be enforced.
 */
export function conditionsIn({ headers }: HttpRequest): readonly Condition[] | undefined {
  const { 'if-match': match, 'if-none-match': noneMatch } = headers;
  if (match === undefined && headers['if-unmodified-since'] !== undefined) {
    throw unsupported('If-Unmodified-Since');
  }
  if (noneMatch !== undefined) {
    if (noneMatch.trim() === '*' && match === undefined) return [{ kind: 'absent' }];
    throw unsupported('If-None-Match other than *');
  }
  if (match === undefined) return undefined;
  const tags = tagsIn(match);
  if (tags.join() === '*') return [{ kind: 'present' }];
  // An empty header usually comes from an unset shell variable, so report it as malformed.
  return (tags.length === 0 ? [''] : tags).flatMap((tag): readonly Condition[] => {
    const quoted = /^"(.+)"$/.exec(tag)?.[1];
    const version = parseExpectedVersion(quoted ?? tag);
    if (version !== undefined) return [{ kind: 'version', version }];
    if (quoted !== undefined) return [];
    throw QuorateError.invalid(
      'if-match',
      `If-Match is ${match}: give the ETag of a response, or *`,
    );
  });
}

function unsupported(header: string): QuorateError {
  const message = `writes do not support ${header}: nothing was written. Use If-None-Match: * or If-Match`;
  return new QuorateError('UNIMPLEMENTED', { mayHaveApplied: false }, message);
}
