import { existsSync } from 'node:fs';
import { quote } from '../../base/quote.ts';
import { formatKey } from '../../config/key-spelling.ts';
import { type Revocable, Revocations, withRevocation } from '../../config/revocations.ts';
import { formatPrefix, type KeyVerb } from '../../config/role-line.ts';
import { parseUsers, type User, withoutUser, withUser } from '../../config/users-file.ts';
import { parseChoice } from '../../model/choices.ts';
import { replaceFile } from '../../runtime/replace-file.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import { readTextFile } from '../../runtime/text-file.ts';
import { unusableFile } from '../../tls/pem.ts';
import { hashOf, makeSecret } from '../../tls/secret.ts';
import { securityPaths } from '../cluster/local-security.ts';
import { defineCommand, type RawArgument } from '../framework/command.ts';
import { type ExitCode, exitCodes, usageError } from '../framework/exit-code.ts';
import { type OutputFormat, optional, outputFlag, required, toggle } from '../framework/flags.ts';
import { revocablesIn } from '../framework/revocables.ts';
import { type Session, warnTo } from '../framework/session.ts';
import { printRows, type Rows } from '../framework/table.ts';
import { withEditLock } from './edit-lock.ts';

const usersDefault = 'users.txt';
const actions = ['add', 'remove', 'list', 'revoke'] as const;

/** `quorate user`: changes a users file. `list -o json`: `[{name, roles, hasSecret, read, write}]`. */
export const userCommand = defineCommand({
  names: ['user'],
  describe: 'Add, remove or list users, or revoke a certificate',
  positionals: {
    action: required('add, remove, list or revoke', (text) => parseChoice(text, actions, 'action')),
    name: optional(
      'the name of the user; for revoke, the certificate file of a user or node',
      String,
    ),
    roles: optional(
      'status, admin or roles defined in the users file, as role[,role] [default: status]',
      String,
    ),
  },
  flags: {
    users: {
      ...optional(
        `the file with the users and roles [default: ${usersDefault}]`,
        String,
        'Security',
      ),
      read: (path: RawArgument) => (typeof path === 'string' ? path : defaultUsersFile()),
    },
    certificateOnly: toggle(
      'create no API token; the user authenticates with a client certificate',
    ),
    output: outputFlag,
  },
  examples: [
    ['$0 user add ops admin', 'prints the API token once'],
    ['$0 user add ada status --certificate-only', 'without an API token'],
    ['$0 user revoke certificates/nodes/db4.pem', 'also revokes earlier certificates of db4'],
  ],
  notes:
    'Nodes started with --users reload the file within a second; deploy the same file to all of them. The status role can view cluster state, and admin has full access. Define other roles in the file, with lines such as "role shop read,write cart:". Put a prefix in double quotes if it contains spaces or starts with #.',
  writes: ({ action }) => action !== 'list',
  unusedFlags: ({ action }) => ({ certificateOnly: action !== 'add' && `with user ${action}` }),
  run: (args, session) => {
    const { action, name, roles, users } = args;
    const extra = action === 'list' ? name : roles;
    if (extra !== undefined && action !== 'add')
      throw usageError(`unexpected argument ${quote(extra)} for user ${action}`);
    if (action === 'list') return runAction(args, session);
    return withEditLock(new SystemClock(), users, () => runAction(args, session));
  },
});

interface UserArgs {
  readonly action: (typeof actions)[number];
  readonly name: string | undefined;
  readonly roles: string | undefined;
  readonly users: string;
  readonly certificateOnly: boolean;
  readonly output: OutputFormat;
}

function runAction(
  { action, name, roles, users: path, certificateOnly, output }: UserArgs,
  session: Session,
): ExitCode {
  const isNew = action === 'add' && !existsSync(path);
  const text = isNew ? '' : readTextFile(path);
  const users = parseUsers(text, path);
  const revocations = new Revocations(text, path);
  if (action === 'list') {
    printRows(session, output, rowsOf(users));
    return exitCodes.ok;
  }
  if (action === 'revoke') {
    const revoked = readRevocable(name);
    if (!revocations.includes(revoked))
      replaceFile(path, withRevocation(text, revoked), fileMode, warnTo(session));
    session.say(
      `quorate: revoked this and all earlier certificates of ${revoked.name.kind} ${revoked.name.name}; copy ${path} to every node, and delete ${name} so that it is not renewed`,
    );
    return exitCodes.ok;
  }
  if (name === undefined)
    throw usageError(`the user name is missing: use quorate user ${action} NAME`);
  if (action === 'remove') {
    replaceFile(path, withoutUser(text, path, name), fileMode, warnTo(session));
    session.say(`quorate: removed ${name} from ${path}`);
    return exitCodes.ok;
  }
  const secret = certificateOnly ? undefined : makeSecret(new SystemRandom());
  const user = { name, roles: roles ?? 'status', secretHash: secret && hashOf(secret) };
  replaceFile(path, withUser(text, path, user), fileMode, warnTo(session));
  if (isNew)
    session.say(`quorate: created ${path}; nodes read it if they are started with --users`);
  session.say(
    `quorate: saved ${name} in ${path}${secret === undefined ? '' : '; the API token is'}`,
  );
  if (secret !== undefined) session.print(secret);
  return exitCodes.ok;
}

/** Reads the user or node certificate in a PEM file. @throws QuorateError CONFIGURATION */
function readRevocable(path: string | undefined): Revocable {
  if (path === undefined || !existsSync(path)) {
    throw usageError(
      'name an existing certificate file, as in: quorate user revoke certificates/users/ada.pem',
    );
  }
  const [only, another] = revocablesIn(path);
  if (only !== undefined && another === undefined) return only;
  throw unusableFile(path, 'expected exactly one certificate of a user or node');
}

/** A secured local cluster reads its own file, so a change to the default one would have no effect. */
function defaultUsersFile(): string {
  const local = securityPaths().users;
  if (!existsSync(local)) return usersDefault;
  throw usageError(
    `the cluster in this directory reads ${local}, not ${usersDefault}: choose a file with --users`,
  );
}

/** The file may be world-readable: it stores only hashes of random API tokens. */
const fileMode = 0o644;

function rowsOf(users: readonly User[]): Rows {
  const describe = (user: User, verb: KeyVerb): string =>
    effectivePrefixes(user, verb)
      .map((prefix) => (prefix.length === 0 ? '(all keys)' : formatPrefix(prefix)))
      .join(' ') || '(none)';
  return {
    json: users.map((user) => ({
      name: user.name,
      roles: user.roles,
      hasSecret: user.secretHash !== undefined,
      read: effectivePrefixes(user, 'read').map(formatKey),
      write: effectivePrefixes(user, 'write').map(formatKey),
    })),
    head: ['name', 'roles', 'secret', 'read', 'write'],
    rows: users.map((user) => [
      user.name,
      user.roles.join(),
      user.secretHash === undefined ? '-' : 'yes',
      describe(user, 'read'),
      describe(user, 'write'),
    ]),
  };
}

/** The distinct prefixes of all the user's roles. The empty prefix stands for all keys. */
function effectivePrefixes({ isAdmin, prefixes }: User, verb: KeyVerb): readonly Uint8Array[] {
  const distinct = new Map(prefixes[verb].flat().map((prefix) => [formatKey(prefix), prefix]));
  return isAdmin || distinct.has('') ? [new Uint8Array()] : [...distinct.values()];
}
