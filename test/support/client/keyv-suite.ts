/**
 * Installs Keyv's adapter test suite on first use, under node_modules/.cache. The package depends on
 * Vitest and the native sqlite3 but loads neither, so it is installed without its dependencies.
 * The packages that it does import are development dependencies of this checkout.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Keyv } from 'keyv';

/** Registers tests on `runner`, which provides Vitest's `it`, `beforeEach` and `afterEach`. */
type Suite = (runner: object, keyv: typeof Keyv, createStore: () => object) => void;

const version = '2.1.2';
/** From `npm view @keyv/test-suite@VERSION dist.integrity`. */
const integrity =
  'sha512-3DizJxnIx4OSDSYsGoY8Z4KYYmYGfz97D/0AwPd2sMYTcdKcfumXCKBo4YAYgS32uFJRvqs8HUFHyg8noJ8AGA==';
const cache = fileURLToPath(new URL('../../../../node_modules/.cache/', import.meta.url));

export function loadKeyvSuite(): Promise<Record<'default' | 'keyvIteratorTests', Suite>> {
  const folder = join(cache, `keyv-test-suite-${version}`);
  if (!existsSync(folder)) install(folder);
  return import(pathToFileURL(join(folder, 'dist', 'index.js')).href);
}

function install(folder: string): void {
  mkdirSync(cache, { recursive: true });
  const draft = mkdtempSync(join(cache, 'draft-'));
  const run = (command: string, ...args: readonly string[]) =>
    execFileSync(command, args, { cwd: draft, encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    const tarball = run(
      'npm',
      'pack',
      `@keyv/test-suite@${version}`,
      '--prefer-offline',
      `--pack-destination=${draft}`,
    );
    const hash = createHash('sha512').update(readFileSync(join(draft, tarball)));
    assert.equal(`sha512-${hash.digest('base64')}`, integrity, `${tarball} has another checksum`);
    run('tar', '-xzf', tarball);
    renameSync(join(draft, 'package'), folder);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
