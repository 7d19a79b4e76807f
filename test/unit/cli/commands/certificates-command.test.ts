import assert from 'node:assert/strict';
import {
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { certificatesCommand } from '../../../../src/cli/commands/certificates-command.ts';
import { runWords } from '../../../../src/cli/framework/command-line.ts';
import { revocablesIn } from '../../../../src/cli/framework/revocables.ts';
import { commandLineSession } from '../../../../src/cli/framework/session.ts';
import { withRevocation } from '../../../../src/config/revocations.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../src/runtime/system-random.ts';
import { CertificateFolder } from '../../../../src/tls/certificate-folder.ts';
import { runLine } from '../../../support/cli/run-line.ts';
import { runCli, temporaryFolder } from '../../../support/processes.ts';

describe('quorate certificates', () => {
  let folder: ReturnType<typeof temporaryFolder>;
  let said: string[];
  let printed: string[];
  beforeEach(() => {
    said = [];
    printed = [];
    folder = temporaryFolder();
    writeFileSync(join(folder.path, 'replicas.txt'), 'replica0 127.0.0.1 9090\n');
  });
  afterEach(() => folder.remove());

  const run = (...words: readonly string[]) => {
    const places = ['--replicas', join(folder.path, 'replicas.txt'), '--directory', folder.path];
    return runWords(
      ['certificates', ...words, ...places].map((text) => ({ text, isQuoted: false })),
      {
        commands: [certificatesCommand],
        hints: [],
        session: {
          ...commandLineSession,
          print: (line) => void printed.push(line),
          say: (line) => void said.push(line),
        },
        settings: {},
        isConsole: false,
      },
    );
  };

  it('refuses an empty --directory', async () => {
    const { code, stderr } = await runCli(['certificates', '--directory', ''], {
      cwd: folder.path,
    });
    assert.equal(code, 2);
    assert.match(stderr, /--directory is empty/);
    assert.deepEqual(readdirSync(folder.path), ['replicas.txt']);
  });

  it('warns about a node certificate that it does not renew', async () => {
    await run();
    assert.equal(said.length, 0);
    writeFileSync(join(folder.path, 'replicas.txt'), 'replica1 127.0.0.1 9091\n');
    await run();
    assert.match(said.join('\n'), /^warning: .*replica0\.pem is not renewed: .*$/);
  });

  it('warns when a renewal replaces a symbolic link', async () => {
    await run();
    const path = join(folder.path, 'nodes/replica0.pem');
    renameSync(path, join(folder.path, 'deployed.pem'));
    symlinkSync('../deployed.pem', path);
    await run();
    assert.equal(said.length, 0);
    writeFileSync(join(folder.path, 'replicas.txt'), 'replica0 127.0.0.2 9090\n');
    await run();
    assert.match(said.join('\n'), /warning: .*symbolic link .*replica0\.pem.*deployed\.pem/);
  });

  const at = (...names: readonly string[]) => join(folder.path, ...names);
  const backups = () => readdirSync(folder.path).filter((name) => name.startsWith('replaced-'));

  it('keeps the old CA privately if authority.crt is missing, and can return to it', async () => {
    await run('ada');
    const files = ['authority.key', 'nodes/replica0.pem', 'users/ada.pem'];
    const read = () => files.map((file) => readFileSync(at(file), 'utf8'));
    const before = read();
    rmSync(at('authority.crt'));
    assert.equal(await run(), 0);
    assert.match(said.join('\n'), /authority\.crt is missing.*To return to the old CA/);
    assert.notDeepEqual(read(), before);
    const [backup = ''] = backups();
    for (const file of ['.', ...files]) assert.equal(statSync(at(backup, file)).mode & 0o077, 0);

    cpSync(at(backup), folder.path, { recursive: true });
    const pem = readFileSync(at('users/ada.pem'), 'utf8');
    writeFileSync(at('authority.crt'), pem.slice(pem.lastIndexOf('-----BEGIN CERTIFICATE')));
    said = [];
    await run('bob');
    assert.deepEqual([read(), said], [before, []]);
  });

  it('keeps a replaced file of another CA, but not one that it renews', async () => {
    await run();
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    new CertificateFolder(components, at('staging'), 'quorate').complete([], ['ada']);
    cpSync(at('staging/users'), at('users'), { recursive: true });
    writeFileSync(at('replicas.txt'), 'replica0 127.0.0.2 9090\n');
    await run();
    assert.match(said.join('\n'), /^.*ada\.pem is from another CA.* kept as .*$/);
    const [backup = ''] = backups();
    assert.deepEqual(readdirSync(at(backup)), ['users']);
    assert.deepEqual(
      readFileSync(at(backup, 'users/ada.pem')),
      readFileSync(at('staging/users/ada.pem')),
    );
  });

  it('shows the files that the users file revokes, but not a later certificate', async () => {
    await run('ada,bob');
    const [ada, bob, node] = ['users/ada', 'users/bob', 'nodes/replica0'].flatMap((file) =>
      revocablesIn(join(folder.path, `${file}.pem`)),
    );
    assert.ok(ada && bob && node);
    const earlierBob = { ...bob, validFromMs: bob.validFromMs - 1_000 };
    const users = join(folder.path, 'users.txt');
    writeFileSync(users, [ada, earlierBob, node].reduce(withRevocation, ''));

    printed = [];
    assert.equal(await run('--users', users), 0);
    const revokedFiles = (lines: string[]) => lines.join('\n').match(/\w+\.pem(?= is revoked)/g);
    assert.deepEqual(revokedFiles(said), ['replica0.pem', 'ada.pem']);
    assert.match(printed.join('\n'), /ada +\d+ +revoked /);
    assert.doesNotMatch(printed.join('\n'), /bob +\d+ +revoked /);

    printed = [];
    await run('--users', users, '--json');
    const listed: { isRevoked: boolean }[] = JSON.parse(printed.join('\n'));
    assert.deepEqual(
      listed.map(({ isRevoked }) => isRevoked),
      [false, true, true, false],
    );
  });

  it('replaces a revoked certificate only after its file is deleted', async () => {
    const elevenMonthsAgo = new SystemClock(() => -335 * 86_400_000);
    const components = { clock: elevenMonthsAgo, random: new SystemRandom() };
    const moved = { name: 'replica0', host: '127.0.0.2', port: 9090 };
    new CertificateFolder(components, folder.path, 'quorate').complete([moved], ['ada', 'bob']);
    const files = ['nodes/replica0.pem', 'users/ada.pem'].map((file) => join(folder.path, file));
    const users = join(folder.path, 'users.txt');
    writeFileSync(users, files.flatMap(revocablesIn).reduce(withRevocation, ''));
    const issued = async () => {
      printed = [];
      assert.equal(await run('ada', '--users', users), 0);
      return printed.join('\n').match(/\w+(?= +\d+ +new )/g);
    };

    assert.deepEqual(await issued(), ['bob']);
    assert.match(said.join('\n'), /ada\.pem is revoked in .* and is not renewed/);
    for (const file of files) rmSync(file);
    assert.deepEqual(await issued(), ['replica0', 'ada']);
  });

  it('renews nothing if it cannot read the revocations', async () => {
    await run();
    const read = () => readFileSync(join(folder.path, 'nodes/replica0.pem'), 'utf8');
    const before = read();
    const [users, replicas] = [join(folder.path, 'typo.txt'), join(folder.path, 'replicas.txt')];
    writeFileSync(replicas, 'replica0 127.0.0.2 9090\n');
    const refusal = { code: 'CONFIGURATION', message: /typo\.txt/ };
    await assert.rejects(run('--users', users), refusal);
    const line = `certificates --directory ${folder.path}`;
    await assert.rejects(runLine([certificatesCommand], line, { users, replicas }), refusal);
    writeFileSync(users, '#!revoke ada\n');
    await assert.rejects(run('--users', users), refusal);
    assert.equal(read(), before);
  });

  it('issues no certificates for the wrong cluster when --cluster-name is omitted', async () => {
    await run('ada', '--cluster-name', 'shop');
    const files = ['nodes/replica0.pem', 'users/ada.pem'].map((file) => join(folder.path, file));
    const read = () => files.map((file) => readFileSync(file, 'utf8'));
    const before = read();
    await assert.rejects(run(), {
      code: 'CONFIGURATION',
      message: /has the certificates of cluster shop: add --cluster-name shop/,
    });
    await run('--cluster-name', 'shop');
    assert.deepEqual(read(), before);
  });
});
