import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { certificatesCommand } from '../../../src/cli/commands/certificates-command.ts';
import { runWords } from '../../../src/cli/framework/command-line.ts';
import { commandLineSession } from '../../../src/cli/framework/session.ts';
import { temporaryFolder } from '../../support/processes.ts';

describe('quorate certificates', () => {
  let folder: ReturnType<typeof temporaryFolder>;
  let said: string[];
  beforeEach(() => {
    said = [];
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
          print: () => undefined,
          say: (line) => void said.push(line),
        },
        settings: {},
        isConsole: false,
      },
    );
  };

  it('warns about a node certificate that it does not renew', async () => {
    await run();
    assert.equal(said.length, 0);
    writeFileSync(join(folder.path, 'replicas.txt'), 'replica1 127.0.0.1 9091\n');
    await run();
    assert.match(said.join('\n'), /^warning: .*replica0\.pem is not renewed: .*$/);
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
