import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { checkout, execute, outputOf } from '../support/cli/installation.ts';
import { temporaryFolder } from '../support/processes.ts';
import { assertCompatible, recordedPath, releases } from './releases.ts';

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

  for (const release of releases) {
    it(`accepts the protocol as a successor of ${release}`, async () => {
      assertCompatible(release, await breakingChanges(image, recordedPath(release, 'proto.binpb')));
    });
  }

  it('reports the RPCs that a downgrade would remove', async () => {
    const changes = await breakingChanges(
      recordedPath('6d6c023', 'proto.binpb'),
      recordedPath('f59b9b3', 'proto.binpb'),
    );
    assert.throws(() => assertCompatible('f59b9b3', changes), /RPC "Watch" .* was deleted/);
  });
});
