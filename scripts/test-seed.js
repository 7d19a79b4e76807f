/** Chooses the test seed, and describes how to repeat a run. */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { fail, root } from './process.js';

/**
 * Resolves `QUORATE_TEST_SEED` to a number, which test/support/seed.ts reads in every child process.
 *
 * @param fallback an integer or "random", for when the variable is not set.
 */
export function chooseTestSeed(fallback = '1') {
  const given = process.env.QUORATE_TEST_SEED || fallback;
  if (!/^(\d{1,15}|random)$/.test(given))
    fail('QUORATE_TEST_SEED must be an integer or "random".', 2);
  process.env.QUORATE_TEST_SEED = given === 'random' ? String(randomInt(2 ** 30)) : given;
  return process.env.QUORATE_TEST_SEED;
}

/** Names the code under test. A seed draws the same schedule only on the same code. */
export function describeCommit() {
  const args = ['describe', '--always', '--exclude=*', '--dirty= with uncommitted changes'];
  const { status, stdout } = spawnSync('git', ['--git-dir=.git', ...args], {
    cwd: root,
    encoding: 'utf8',
  });
  return status === 0 ? `commit ${stdout.trim()}` : 'an unknown commit';
}
