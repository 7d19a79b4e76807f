/**
 * Provides the real programs of earlier commits. `QUORATE_TEST_RELEASES` may name a directory with one
 * built checkout per commit, such as `f59b9b3/`. Other commits are built from git history, with the
 * runtime dependencies of their own lock file, and cached under node_modules/.cache.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const root = fileURLToPath(new URL('../../../../', import.meta.url));
const cache = join(root, 'node_modules', '.cache', 'quorate-builds');

/** The commit of the latest release. */
export const latestRelease = '1241e5e';

/**
 * The `skip` option of a test that runs these commits: `false`, or advice on how to provide them.
 *
 * @throws AssertionError instead of skipping if `QUORATE_TEST_REQUIRE_TOOLS` is set, as it is in CI.
 */
export function skipWithoutRelease(...commits: readonly string[]): string | false {
  const isInHistory = (commit: string) =>
    spawnSync('git', ['-C', root, 'cat-file', '-e', `${commit}^{commit}`]).status === 0;
  const missing = commits.find((commit) => !builtProgram(commit) && !isInHistory(commit));
  if (missing === undefined) return false;
  const reason = `needs commit ${missing}: use a full clone ("git fetch --unshallow"), or set QUORATE_TEST_RELEASES to a directory that contains a built ${missing}/`;
  assert.ok(!process.env['QUORATE_TEST_REQUIRE_TOOLS'], reason);
  return reason;
}

/** The path of the `quorate` entry point of a commit. */
export function releaseProgram(commit: string): string {
  return builtProgram(commit) ?? build(commit);
}

/** The entry point of the typed client of a release from 0.2.0 on. */
export function releaseClient(commit: string): URL {
  return new URL('../client/index.js', pathToFileURL(releaseProgram(commit)));
}

function entryIn(folder: string, commit: string): string {
  return resolve(folder, commit, 'dist', 'src', 'cli', 'main.js');
}

function builtProgram(commit: string): string | undefined {
  const folders = [process.env['QUORATE_TEST_RELEASES'] ?? cache, cache];
  return folders.map((folder) => entryIn(folder, commit)).find(existsSync);
}

function build(commit: string): string {
  const advice = skipWithoutRelease(commit);
  if (advice) throw new Error(advice);
  mkdirSync(cache, { recursive: true });
  const draft = mkdtempSync(join(cache, 'draft-'));
  const run = (command: string, ...args: readonly string[]) =>
    execFileSync(command, args, { cwd: draft, encoding: 'utf8', stdio: 'pipe' });
  try {
    const paths = ['src', 'generated', 'package.json', 'package-lock.json', 'tsconfig.json'];
    run('git', '-C', root, 'archive', `--output=${join(draft, 'source.tar')}`, commit, ...paths);
    run('tar', '-xf', 'source.tar');
    run('npm', 'ci', '--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit');
    run(join(root, 'node_modules', '.bin', 'tsc'), '--noCheck', '--declaration', 'false');
    renameSync(draft, join(cache, commit));
  } catch (error: unknown) {
    // Another test process may have finished the same build first.
    if (builtProgram(commit) === undefined) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return entryIn(cache, commit);
}
