import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { readReplicas } from '../../../src/cli/framework/readers.ts';
import { replicasPath } from '../../../src/cli/framework/target.ts';
import { temporaryFolder } from '../../support/processes.ts';

it('the bundled replicas file is used if the current directory has none', () => {
  const before = process.cwd();
  const folder = temporaryFolder();
  process.chdir(folder.path);
  try {
    assert.ok(existsSync(replicasPath('replicas.txt')));
    assert.equal(replicasPath('missing.txt'), 'missing.txt');
  } finally {
    process.chdir(before);
    folder.remove();
  }
  assert.equal(replicasPath('replicas.txt'), 'replicas.txt');
});

it('a command warns once of an ambiguous row in a replicas file', (test) => {
  const folder = temporaryFolder();
  test.after(folder.remove);
  const path = join(folder.path, 'replicas.txt');
  writeFileSync(path, 'name host port zone peer-port\na    h    9090      7000\n');
  const { mock } = test.mock.method(process.stderr, 'write', () => true);
  readReplicas(path);
  readReplicas(path);
  mock.restore();
  assert.equal(mock.callCount(), 1);
  assert.ok(String(mock.calls[0]?.arguments[0]).startsWith(`quorate: warning: ${path}:2: `));
});
