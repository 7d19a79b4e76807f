import { QuorateError } from '../base/quorate-error.ts';
import { quote } from '../base/quote.ts';
import { builtInRoles, type KeyVerb, parseRole } from './role-line.ts';
import { errorAt, type SourceLine } from './source-line.ts';

/**
 * A user from the users file, which defines roles and assigns them:
 *
 *     role shop      read,write  cart:
 *     role shop      read        price:
 *     user checkout  shop        sha256:2c26b4…
 *     user ada       status      sha256:fcde2b…
 *     user ops       admin                       # no API token: client certificate only
 *
 * A role has one line per key prefix; a line without a prefix covers all keys. Every user may read the
 * cluster status, which clients need. The role `status` allows only that; `admin` allows everything.
 */
export interface User {
  readonly name: string;
  readonly roles: readonly string[];
  readonly isAdmin: boolean;
  /** The key prefixes that the user may read and write, in one list for each role that grants any. */
  readonly prefixes: Readonly<Record<KeyVerb, readonly RolePrefixes[]>>;
  /** The SHA-256 of the user's API token in hexadecimal, if the user has one. */
  readonly secretHash: string | undefined;
}

/** The prefixes on which a role grants one verb, in file order. All users of the role share the list. */
export type RolePrefixes = readonly Uint8Array[];

const hashPattern = /^sha256:([0-9a-f]{64})$/;

/** Whether a text is a valid user name. Email addresses are. */
export function isUserName(text: string): boolean {
  return /^[A-Za-z0-9._+@-]{1,128}$/.test(text);
}

/** The message for a name that {@link isUserName} rejects. */
export function invalidUserName(name: string): string {
  return `${quote(name)} is not a valid name; use 1 to 128 of the characters A-Z a-z 0-9 . _ - + @`;
}

interface UserLine extends Pick<User, 'name' | 'roles' | 'secretHash'> {
  readonly source: SourceLine;
}

type Roles = Map<string, Record<KeyVerb, Uint8Array[]>>;

/**
 * Parses a users file.
 *
 * @param path the file's path, for messages.
 * @throws QuorateError CONFIGURATION naming file and line.
 */
export function parseUsers(text: string, path: string): readonly User[] {
  const roles: Roles = new Map(builtInRoles.map((role) => [role, { read: [], write: [] }]));
  const users: UserLine[] = [];
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    const { words, comment } = splitLine(line);
    const [kind, ...rest] = words;
    const source = { path, line: index + 1 };
    if (kind?.toLowerCase() === 'role') {
      const grant = parseRole(rest, comment, source);
      const granted = roles.get(grant.role) ?? { read: [], write: [] };
      roles.set(grant.role, granted);
      for (const verb of new Set(grant.verbs)) granted[verb].push(grant.prefix);
    } else if (kind?.toLowerCase() === 'user') users.push(parseUser(rest, source));
    else if (kind !== undefined) throw errorAt(source, `${quote(kind)} is neither role nor user`);
  }
  rejectDuplicates(users);
  return users.map(({ source, ...user }) => {
    const prefixes = prefixesOf(user.roles, roles, source);
    return { ...user, isAdmin: user.roles.includes('admin'), prefixes };
  });
}

/** A word that starts with `#` begins a comment, unless it is inside double quotes. */
function splitLine(line: string): { readonly words: readonly string[]; readonly comment: string } {
  const words: string[] = line.match(/#.*|"(?:[^"\\]|\\.)*"\S*|\S+/gs) ?? [];
  const comment = words.at(-1)?.startsWith('#') ? words.pop() : undefined;
  return { words, comment: comment ?? '' };
}

function rejectDuplicates(users: readonly UserLine[]): void {
  const names = new Set<string>();
  const owners = new Map<string, string>();
  for (const { name, secretHash, source } of users) {
    if (names.has(name)) throw errorAt(source, `${name} is already defined`);
    names.add(name);
    if (secretHash === undefined) continue;
    const owner = owners.get(secretHash);
    if (owner !== undefined) {
      throw errorAt(source, `${name} and ${owner} share an API token: give each user their own`);
    }
    owners.set(secretHash, name);
  }
}

const listedRolesMax = 20;

function prefixesOf(names: readonly string[], roles: Roles, source: SourceLine): User['prefixes'] {
  const grants = [...new Set(names)].map((name) => {
    const found = roles.get(name);
    if (found !== undefined) return found;
    const known = [...roles.keys()].slice(0, listedRolesMax).join(', ');
    throw errorAt(source, `unknown role ${quote(name)}: use one of ${known}`);
  });
  const granted = (verb: KeyVerb): readonly RolePrefixes[] =>
    grants.map((role) => role[verb]).filter(({ length }) => length > 0);
  return { read: granted('read'), write: granted('write') };
}

function parseUser(words: readonly string[], source: SourceLine): UserLine {
  const [name = '', roleList = '', hash, ...rest] = words;
  if (/\s|,$/.test(roleList)) throw errorAt(source, 'separate roles by commas without spaces');
  if (roleList === '' || rest.length > 0) {
    throw errorAt(
      source,
      'write "user NAME ROLE,ROLE sha256:…"; quorate user add generates these lines',
    );
  }
  if (!isUserName(name)) throw errorAt(source, invalidUserName(name));
  const [, secretHash] = hashPattern.exec(hash?.toLowerCase() ?? '') ?? [];
  if (hash !== undefined && secretHash === undefined) {
    throw errorAt(
      source,
      'expected sha256: and 64 hexadecimal digits after the roles, never a secret',
    );
  }
  return { name, roles: roleList.split(','), secretHash, source };
}

/** Appends a user. @throws QuorateError CONFIGURATION if the resulting file is invalid. */
export function withUser(
  text: string,
  path: string,
  { name, roles, secretHash }: Pick<User, 'name' | 'secretHash'> & { readonly roles: string },
): string {
  const hash = secretHash === undefined ? '' : ` sha256:${secretHash}`;
  const terminated = text === '' || text.endsWith('\n') ? text : `${text}\n`;
  // Checked as separate words: whitespace in either could otherwise add a role or a line.
  parseUser([name, roles], { path, line: terminated.split('\n').length });
  const added = `${terminated}user ${name} ${roles}${hash}\n`;
  parseUsers(added, path);
  return added;
}

/** A users file without one of its users. @throws QuorateError CONFIGURATION if there is no such user. */
export function withoutUser(text: string, path: string, name: string): string {
  if (!parseUsers(text, path).some((user) => user.name === name)) {
    throw new QuorateError('CONFIGURATION', { path }, `${path} has no user ${quote(name)}`);
  }
  const isOther = (line: string) => {
    const [kind, found] = splitLine(line).words;
    return kind?.toLowerCase() !== 'user' || found !== name;
  };
  return text.split('\n').filter(isOther).join('\n');
}
