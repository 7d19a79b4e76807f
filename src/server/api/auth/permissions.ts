import { compareBytes, startsWith } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { commonRange, type KeyRange, rangeOfPrefix } from '../../../model/key-range.ts';
import { formatKey } from '../../config/key-spelling.ts';
import type { KeyVerb } from '../../config/role-line.ts';
import type { User } from '../../config/users-file.ts';

/** Whether a user's prefix permissions allow `verb` on a key. */
export function mayUse({ isAdmin, prefixes }: User, verb: KeyVerb, key: Uint8Array): boolean {
  return isAdmin || prefixes[verb].some((prefix) => startsWith(key, prefix));
}

/** @throws QuorateError PERMISSION_DENIED naming the missing permission. */
export function requireKey(user: User, verb: KeyVerb, key: Uint8Array): void {
  if (!mayUse(user, verb, key)) throw permissionDenied(user, verb, key);
}

/** The readable subranges of `range`, sorted and disjoint. */
export function readableParts({ isAdmin, prefixes }: User, range: KeyRange): readonly KeyRange[] {
  if (isAdmin) return [range];
  const widest = prefixes.read.filter(
    (prefix, index, all) =>
      !all.some((other, at) => {
        const isSame = compareBytes(other, prefix) === 0;
        return isSame ? at < index : startsWith(prefix, other);
      }),
  );
  return [...widest]
    .sort(compareBytes)
    .flatMap((prefix) => commonRange(range, rangeOfPrefix(prefix)) ?? []);
}

/** The PERMISSION_DENIED error for a missing role, or a missing permission on `prefix`. */
export function permissionDenied({ name }: User, verb: string, prefix?: Uint8Array): QuorateError {
  const details = { mayHaveApplied: false, user: name, verb };
  if (prefix === undefined) {
    return new QuorateError(
      'PERMISSION_DENIED',
      details,
      `${name} needs the role ${verb} for this request`,
    );
  }
  const shown = prefix.length === 0 ? '' : formatKey(prefix);
  const keys = shown === '' ? 'all keys' : `keys that begin with "${shown}"`;
  const message = `${name} may not ${verb} ${keys}: a role in the users file can allow it`;
  return new QuorateError('PERMISSION_DENIED', { ...details, prefix: shown }, message);
}
