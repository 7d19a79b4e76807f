/** The launcher of `npm run bench` and `npm run test:release`, up to the point where it builds. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { checkout } from '../../support/cli/installation.ts';

function launch(...args: readonly string[]) {
  const options = { cwd: checkout, encoding: 'utf8' } as const;
  return spawnSync(process.execPath, ['scripts/launch.js', ...args], options);
}

function listedBy(...args: readonly string[]): readonly string[] {
  const { status, stdout, stderr } = launch(...args);
  assert.equal(status, 0, stderr);
  return stdout.match(/(?<=^ {2})[a-z-]+(?= +[A-Z].+\.$)/gm) ?? [];
}

describe('the launcher', () => {
  it('lists the benchmarks that the performance page lists', () => {
    const page = readFileSync(join(checkout, 'docs/reference/performance.md'), 'utf8');
    assert.deepEqual(listedBy('bench'), page.match(/(?<=^\| `npm run bench -- )[a-z-]+/gm));
  });

  it('lists the release checks for --help', () => {
    const names = ['costs', 'deploy', 'examples', 'limits', 'scaling', 'soak'];
    assert.deepEqual(listedBy('test:release', '--help'), names);
  });

  it('refuses a flag or a folder of shared code in place of a name, and gives the choices', () => {
    for (const word of ['--seconds=1', 'support']) {
      const { status, stderr } = launch('bench', word);
      assert.equal(status, 2);
      assert.match(stderr, /must be one of backup, churn, /);
    }
  });
});
