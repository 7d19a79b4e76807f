import { Memo } from '../../../base/memo.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { formatKey } from '../../../config/key-spelling.ts';
import type { KeyVerb } from '../../../config/role-line.ts';
import type { RolePrefixes, User } from '../../../config/users-file.ts';
import { commonRange, type KeyRange, rangeOfPrefix } from '../../../model/key-range.ts';
import { firstEndingAfter, isWithinAny, outermostRanges } from '../../../model/sorted-ranges.ts';
import type { TransactionRequest } from '../../../model/transaction.ts';
import type { Verb } from '../../../wire/schema/methods.ts';

const roleRanges = new Memo<RolePrefixes, readonly KeyRange[]>();

/** The ranges of a role, sorted and disjoint. Merging them per user would take users times grants. */
function rangesOf(role: RolePrefixes): readonly KeyRange[] {
  return roleRanges.of(role, () => outermostRanges(role.map(rangeOfPrefix)));
}

/** Whether a user's prefix permissions allow `verb` on a key. */
function mayUse({ isAdmin, prefixes }: User, verb: KeyVerb, key: Uint8Array): boolean {
  return isAdmin || prefixes[verb].some((role) => isWithinAny(key, rangesOf(role)));
}

/** @throws QuorateError PERMISSION_DENIED naming the missing permission. */
function requireKey(user: User, verb: KeyVerb, key: Uint8Array): void {
  if (!mayUse(user, verb, key)) throw permissionDenied(user, verb, key);
}

/** The fields of a read or write request that decide which permissions it needs. */
type KeyAccess =
  | TransactionRequest
  | { readonly range: KeyRange }
  | { readonly kind?: string; readonly key: Uint8Array };

/** @throws QuorateError PERMISSION_DENIED unless the user may make the request. */
export function requirePermission(user: User, verb: Verb, request: KeyAccess): void {
  if (verb === 'status' || user.isAdmin) return;
  if (verb !== 'read' && verb !== 'write') throw permissionDenied(user, 'admin');
  if ('range' in request) {
    if (user.prefixes.read.some((role) => !overlapping(role, request.range).next().done)) return;
    throw permissionDenied(user, 'read', request.range.start);
  }
  if ('steps' in request) return requireSteps(user, request);
  const { kind, key } = request;
  if (verb === 'write') requireKey(user, 'write', key);
  // Every write but a plain put or delete reveals something about the current value. `change`
  // marks a conditional write.
  const isBlindWrite = (kind === 'put' || kind === 'delete') && !('change' in request);
  if (!isBlindWrite) requireKey(user, 'read', key);
}

/** A new version derives from the key's current one, so even a step without a condition reads its key. */
function requireSteps(user: User, { steps }: TransactionRequest): void {
  for (const { key, write } of steps) {
    if (write !== undefined) requireKey(user, 'write', key);
    requireKey(user, 'read', key);
  }
}

/** The readable subranges of `range`, sorted and disjoint. */
export function readableParts({ isAdmin, prefixes }: User, range: KeyRange): readonly KeyRange[] {
  if (isAdmin) return [range];
  const granted = prefixes.read.flatMap((role) => [...overlapping(role, range)]);
  return outermostRanges(granted).flatMap((part) => commonRange(range, part) ?? []);
}

/** The ranges of a role that have a key in common with `range`. */
function* overlapping(role: RolePrefixes, range: KeyRange): Generator<KeyRange> {
  const ranges = rangesOf(role);
  for (let at = firstEndingAfter(range.start, ranges); ; at++) {
    const granted = ranges[at];
    if (granted === undefined || commonRange(range, granted) === undefined) return;
    yield granted;
  }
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
