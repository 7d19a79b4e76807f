/**
 * Provides the real programs of earlier commits. `QUORATE_TEST_RELEASES` may name a directory with one
 * built checkout per commit, such as `f59b9b3/`. Other commits are built from git history, with the
 * runtime dependencies of their own lock file, and cached under node_modules/.cache.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../', import.meta.url));

/** The path of the `quorate` entry point of a commit. */
export function releaseProgram(commit: string): string {
  const cache = join(root, 'node_modules', '.cache', 'quorate-builds');
  const entryIn = (folder: string) => resolve(folder, commit, 'dist', 'src', 'cli', 'main.js');
  const provided = entryIn(process.env['QUORATE_TEST_RELEASES'] ?? cache);
  if (existsSync(provided)) return provided;
  if (!existsSync(entryIn(cache))) build(commit, cache);
  return entryIn(cache);
}

function build(commit: string, cache: string): void {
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
  } catch (cause: unknown) {
    const advice = `run "git fetch --unshallow", or set QUORATE_TEST_RELEASES to a directory that contains a built ${commit}/`;
    throw new Error(`cannot build ${commit}: ${advice}`, { cause });
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
