import assert from 'node:assert/strict';
import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { describe, it } from 'node:test';

const module = new URL('../../../../src/cli/backup/formats/import-input.js', import.meta.url);
const program = `
  const { ImportInput } = await import(${JSON.stringify(module)});
  const input = new ImportInput('-');
  await input.open();
  await input.allowRereading();
  for (const pass of [1, 2]) {
    let bytes = 0;
    for await (const chunk of input.chunks()) bytes += chunk.length;
    console.log(bytes);
  }
  await input.close();`;

/** Reads a pipe twice, and prints its length each time. */
function reread(bytes: number, folder: string): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    input: 'x'.repeat(bytes),
    env: { ...process.env, TMPDIR: folder },
    encoding: 'utf8',
  });
}

describe('rereading a pipe', () => {
  it('needs no temporary directory for a small input', () => {
    assert.equal(reread(100_000, '/nonexistent').stdout, '100000\n100000\n');
  });

  it('copies a large input to a temporary file, or suggests setting TMPDIR', () => {
    assert.equal(reread(17_000_000, tmpdir()).stdout, '17000000\n17000000\n');
    assert.match(reread(17_000_000, '/nonexistent').stderr, /set TMPDIR/);
  });
});
