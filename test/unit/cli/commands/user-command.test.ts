import assert from 'node:assert/strict';
import {
  closeSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { userCommand } from '../../../../src/cli/commands/user-command.ts';
import { runWords } from '../../../../src/cli/framework/command-line.ts';
import { commandLineSession } from '../../../../src/cli/framework/session.ts';
import { lockFile } from '../../../../src/runtime/kernel-lock.ts';
import { hashOf } from '../../../../src/tls/secret.ts';
import { runLine } from '../../../support/cli/run-line.ts';
import { temporaryFolder } from '../../../support/processes.ts';
import { settlePromises } from '../../../support/simulated-time.ts';

describe('quorate user', () => {
  let folder: ReturnType<typeof temporaryFolder>;
  let path: string;
  let printed: string[];
  let messages: string[];
  beforeEach(() => {
    folder = temporaryFolder();
    path = join(folder.path, 'users.txt');
    printed = [];
    messages = [];
  });
  afterEach(() => folder.remove());

  const run = (line: string) =>
    runWords(
      ['user', ...line.split(' '), '--users', path].map((text) => ({ text, isQuoted: false })),
      {
        commands: [userCommand],
        hints: [],
        session: {
          ...commandLineSession,
          print: (text) => void printed.push(text),
          say: (text) => void messages.push(text),
        },
        settings: {},
        isConsole: false,
      },
    );

  it('prints a new secret once, and keeps only its hash', async () => {
    await run('add ops admin');
    const [secret = ''] = printed;
    assert.match(secret, /^[\w-]{32}$/);
    const text = readFileSync(path, 'utf8');
    assert.equal(text, `user ops admin sha256:${hashOf(secret)}\n`);
  });

  it('waits for a concurrent edit, and keeps its result', async () => {
    const other = lockFile(`${path}.quorate-lock`);
    assert.ok(other);
    const adding = run('add ada status --certificate-only');
    await settlePromises();
    writeFileSync(path, 'user ops admin\n');
    closeSync(other.descriptor);
    await adding;
    assert.equal(readFileSync(path, 'utf8'), 'user ops admin\nuser ada status\n');
    assert.deepEqual(readdirSync(folder.path), ['users.txt']);
  });

  it('refuses an argument or flag that its action does not use', async () => {
    const before = 'user ops admin\nuser bob admin\nuser cy admin\n';
    writeFileSync(path, before);
    for (const line of ['remove bob cy', 'list bob', 'remove bob --certificate-only'])
      await assert.rejects(run(line), /unexpected argument|has no effect/);
    assert.equal(readFileSync(path, 'utf8'), before);
  });

  it('warns when it replaces a symbolic link, whose target keeps the user', async () => {
    writeFileSync(join(folder.path, 'deployed.txt'), 'user ops admin\nuser bob admin\n');
    symlinkSync('deployed.txt', path);
    assert.equal(await run('remove bob'), 0);
    assert.match(messages.splice(0).join('\n'), /warning: .*symbolic link .*deployed\.txt/);
    await run('add ada');
    assert.doesNotMatch(messages.join('\n'), /symbolic link/);
  });

  it('preserves the rest of the file', async () => {
    const before = '# who may what\nrole shop read cart:\n\nuser ada shop # certificate\n';
    writeFileSync(path, before);
    await run('add eve shop --certificate-only');
    await run('list -o json');
    assert.deepEqual(JSON.parse(printed[0] ?? ''), [
      { name: 'ada', roles: ['shop'], hasSecret: false, read: ['cart:'], write: [] },
      { name: 'eve', roles: ['shop'], hasSecret: false, read: ['cart:'], write: [] },
    ]);
    await run('remove eve');
    assert.equal(readFileSync(path, 'utf8'), before);
  });

  it('asks which file to use if a local cluster has its own', async (context) => {
    const previous = process.cwd();
    process.chdir(folder.path);
    context.after(() => process.chdir(previous));
    const said = async (line: string) => (await runLine([userCommand], `user ${line}`)).stderr;
    assert.match(await said('add ada'), /created users\.txt/);
    assert.doesNotMatch(await said('add bob'), /created/);
    const local = '.quorate/security/users.txt';
    mkdirSync('.quorate/security', { recursive: true });
    writeFileSync(local, '');
    for (const line of ['add eve', 'remove eve', 'list']) {
      await assert.rejects(said(line), /not users\.txt: choose a file with --users/);
    }
    assert.doesNotMatch(await said(`add eve --users ./${local}`), /warning/);
  });

  it('never writes a file that nodes would reject', async () => {
    await run('add ada status');
    const before = readFileSync(path, 'utf8');
    for (const [line, reason] of [
      ['add ada admin', /users\.txt:2: ada is already defined/],
      ['add eve boss', /users\.txt:2: unknown role "boss": use one of admin, status/],
      ['add e/ve', /users\.txt:2: "e\/ve" is not a valid name/],
      ['remove eve', /has no user "eve"/],
      ['add', /the user name is missing/],
    ] as const) {
      await assert.rejects(run(line), { code: 'CONFIGURATION', message: reason });
    }
    assert.equal(readFileSync(path, 'utf8'), before);
    assert.equal(existsSync(`${path}.${process.pid}.new`), false);
  });
});
