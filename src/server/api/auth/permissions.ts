import { compareBytes, startsWith } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { formatKey } from '../../../config/key-spelling.ts';
import type { KeyVerb } from '../../../config/role-line.ts';
import type { User } from '../../../config/users-file.ts';
import { commonRange, type KeyRange, rangeOfPrefix } from '../../../model/key-range.ts';
import type { Verb } from '../../../wire/schema/methods.ts';

/** Whether a user's prefix permissions allow `verb` on a key. */
function mayUse({ isAdmin, prefixes }: User, verb: KeyVerb, key: Uint8Array): boolean {
  return isAdmin || prefixes[verb].some((prefix) => startsWith(key, prefix));
}

/** @throws QuorateError PERMISSION_DENIED naming the missing permission. */
function requireKey(user: User, verb: KeyVerb, key: Uint8Array): void {
  if (!mayUse(user, verb, key)) throw permissionDenied(user, verb, key);
}

/** The fields of a read or write request that decide which permissions it needs. */
type KeyAccess =
  | { readonly range: KeyRange }
  | { readonly kind?: string; readonly key: Uint8Array };

/** @throws QuorateError PERMISSION_DENIED unless the user may make the request. */
export function requirePermission(user: User, verb: Verb, request: KeyAccess): void {
  if (verb === 'status' || user.isAdmin) return;
  if (verb !== 'read' && verb !== 'write') throw permissionDenied(user, 'admin');
  if ('range' in request) {
    const isReadable = (prefix: Uint8Array) => commonRange(request.range, rangeOfPrefix(prefix));
    if (user.prefixes.read.some(isReadable)) return;
    throw permissionDenied(user, 'read', request.range.start);
  }
  const { kind, key } = request;
  if (verb === 'write') requireKey(user, 'write', key);
  // Every write but a plain put or delete reveals something about the current value. `change`
  // marks a conditional write.
  const isBlindWrite = (kind === 'put' || kind === 'delete') && !('change' in request);
  if (!isBlindWrite) requireKey(user, 'read', key);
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
function permissionDenied({ name }: User, verb: string, prefix?: Uint8Array): QuorateError {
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
