/**
 * Installs two of Keyv's packages on first use, under node_modules/.cache and without their dependencies.
 * The adapter test suite depends on Vitest and the native sqlite3 but loads neither, and Keyv 6 would
 * make `npm ci` warn on Node.js 20. The packages that the suite imports are development dependencies.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Keyv } from 'keyv';

/** Registers tests on `runner`, which provides Vitest's `it`, `beforeEach` and `afterEach`. */
type Suite = (runner: object, keyv: typeof Keyv, createStore: () => object) => void;

const cache = fileURLToPath(new URL('../../../../node_modules/.cache/', import.meta.url));

export function loadKeyvSuite(): Promise<Record<'default' | 'keyvIteratorTests', Suite>> {
  const integrity =
    'sha512-3DizJxnIx4OSDSYsGoY8Z4KYYmYGfz97D/0AwPd2sMYTcdKcfumXCKBo4YAYgS32uFJRvqs8HUFHyg8noJ8AGA==';
  const folder = install('@keyv/test-suite@2.1.2', integrity);
  return import(pathToFileURL(join(folder, 'dist', 'index.js')).href);
}

/** Keyv 6, with the types of Keyv 5. It declares Node.js 22.19 or later, but also runs on 20. */
export function loadKeyv6(): Promise<{ Keyv: typeof Keyv }> {
  const integrity =
    'sha512-V251M5o3iwqnyf+9idQcOfiqmWFTmabAG6OBt4VuumveU7H8aI7x0TsITDi75HzWZyY79aSZtOiSDEwXSYeP0g==';
  const folder = install('keyv@6.3.0', integrity);
  install(
    'hookified@3.3.1',
    'sha512-ORUEDMQ9CkwDKKg4hAwMiCQ4famgD9kSsVzpfsDlyviBRWJ1As3M9yaJvpIH702Ru7MJGFnOLeabeHKxwqE/5A==',
    join(folder, 'node_modules', 'hookified'),
  );
  return import(pathToFileURL(join(folder, 'dist', 'index.mjs')).href);
}

/** @param integrity from `npm view SPEC dist.integrity`. */
function install(spec: string, integrity: string, folder = join(cache, spec)): string {
  if (existsSync(folder)) return folder;
  mkdirSync(dirname(folder), { recursive: true });
  const draft = mkdtempSync(join(cache, 'draft-'));
  const run = (command: string, ...args: readonly string[]) =>
    execFileSync(command, args, { cwd: draft, encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    const tarball = run('npm', 'pack', spec, '--prefer-offline', `--pack-destination=${draft}`);
    const hash = createHash('sha512').update(readFileSync(join(draft, tarball)));
    assert.equal(`sha512-${hash.digest('base64')}`, integrity, `${tarball} has another checksum`);
    run('tar', '-xzf', tarball);
    renameSync(join(draft, 'package'), folder);
  } catch (error: unknown) {
    // Another test process may have finished the same installation first.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}
