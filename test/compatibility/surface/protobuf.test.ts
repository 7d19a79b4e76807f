import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { checkout, execute, outputOf } from '../../support/cli/installation.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { assertCompatible, recordedPath } from './recorded-surface.ts';

const buf = join(checkout, 'node_modules/.bin/buf');

async function breakingChanges(input: string, against: string): Promise<readonly string[]> {
  const { code, stdout, stderr } = await execute(checkout, [
    buf,
    'breaking',
    input,
    '--against',
    against,
    '--error-format=json',
  ]);
  // buf exits with 100 when it has findings.
  assert.ok(code === 0 || code === 100, stderr);
  return stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => `proto ${JSON.parse(line).message}`);
}

describe('buf breaking', () => {
  const folder = temporaryFolder();
  const image = join(folder.path, 'current.binpb');
  before(() => outputOf(checkout, [buf, 'build', '-o', image]));
  after(() => folder.remove());

  it('accepts the protocol as a successor of the latest release', async () => {
    assertCompatible(await breakingChanges(image, recordedPath('proto.binpb')));
  });

  it('reports a removed RPC', async () => {
    const partial = join(folder.path, 'partial.binpb');
    await outputOf(checkout, [
      buf,
      'build',
      '--type=quorate.v1.KeyValueService.Get',
      '-o',
      partial,
    ]);
    const changes = await breakingChanges(partial, recordedPath('proto.binpb'));
    assert.throws(() => assertCompatible(changes), /RPC "Watch" .* was deleted/);
  });
});
