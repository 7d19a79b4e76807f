import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { it } from 'node:test';
import { replicasPath } from '../../../../src/cli/framework/target.ts';
import { temporaryFolder } from '../../../support/processes.ts';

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
