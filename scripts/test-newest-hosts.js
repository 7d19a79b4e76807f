/**
 * `npm run release:check -- hosts`: tests the adapters with the newest published version of each host
 * library. A copy of the build runs in a folder whose node_modules shadows the pinned versions.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fail, readJson, root, runNpm } from './process.js';

const hosts = ['express-rate-limit', 'express-session', 'keyv', 'node-cron', 'unstorage'];
const tests = [
  'dist/test/unit/client/adapters/reference-stores.slow.test.js',
  // node-cron has no store of its own to compare with.
  'dist/test/integration/client/node-cron.slow.test.js',
];

const folder = join(root, 'node_modules', '.cache', 'newest-hosts');
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
const install = [
  'install',
  '--prefix',
  folder,
  '--ignore-scripts',
  '--prefer-online',
  '--no-audit',
];
if (!runNpm([...install, ...hosts.map((name) => `${name}@latest`)], { stdio: 'inherit' }))
  fail('cannot install the host libraries.');
for (const name of hosts)
  console.log(name, readJson(join(folder, 'node_modules', name, 'package.json')).version);

for (const path of ['package.json', 'dist'])
  cpSync(join(root, path), join(folder, path), { recursive: true });
const env = { ...process.env, QUORATE_TEST_LONG: 'release' };
for (const test of tests) {
  const options = { cwd: folder, env, stdio: 'inherit' };
  if (spawnSync(process.execPath, ['--test-reporter=spec', test], options).status !== 0)
    process.exitCode = 1;
}
