/** Digests with which nodes compare their users files, and a node compares two versions of its own. */
import { formatHex } from '../../../base/bytes.ts';
import { Memo } from '../../../base/memo.ts';
import type { RolePrefixes, User } from '../../../config/users-file.ts';
import { hashOf } from '../../../tls/secret.ts';

/**
 * Peers of other releases compare digests of a text that spells out every prefix of every user. That
 * text grows with users times grants, so beyond this length a hash stands for each role's prefixes.
 */
const spelledLengthMax = 16 * 1024 * 1024;

const spellings = new Memo<RolePrefixes, { hex: string[]; hash: string; length: number }>();

/** Equal for files that grant the same access, whatever their comments and order. */
export function digestOfUsers(users: readonly User[], revocations: readonly string[]): string {
  const roles = users.flatMap(({ prefixes }) => [...prefixes.read, ...prefixes.write]);
  const length = roles.reduce((sum, role) => sum + spellingOf(role).length, 0);
  const form = length <= spelledLengthMax ? 'hex' : 'hash';
  const lines = users.map((user) => describeUser(user, form)).sort();
  return hashOf([...lines, ...revocations].join('\n')).slice(0, 16);
}

/** Whether two versions of a user have the same roles, prefixes and API token. */
export function isSameUser(left: User, right: User): boolean {
  const describe = (user: User) => `${user.roles} ${describeUser(user, 'hash')}`;
  return describe(left) === describe(right);
}

/** Identifies a user's name and permissions, but not the API token. */
export function digestOfAccess(user: User): string {
  return hashOf(describeUser({ ...user, secretHash: undefined }, 'hash')).slice(0, 16);
}

function describeUser({ name, isAdmin, prefixes, secretHash }: User, form: 'hex' | 'hash'): string {
  const spell = (roles: readonly RolePrefixes[]): readonly string[] =>
    roles.flatMap((role) => spellingOf(role)[form]).sort();
  return JSON.stringify([name, isAdmin, spell(prefixes.read), spell(prefixes.write), secretHash]);
}

function spellingOf(role: RolePrefixes) {
  return spellings.of(role, () => {
    const hex = role.map(formatHex).sort();
    const text = JSON.stringify(hex);
    return { hex, hash: hashOf(text), length: text.length };
  });
}
