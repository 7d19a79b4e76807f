/**
 * `npm run release:pack [-- FOLDER]`: packs `quorate` and `quorate-client`, verifies both outside the
 * checkout, and only then copies them to FOLDER, `release/` by default, with a `SHA256SUMS` file.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { checkout, launchCluster, outputOf } from '../test/support/cli/installation.ts';
import { consumerPrograms } from '../test/support/client/consumer-programs.ts';
import { temporaryFolder } from '../test/support/processes.ts';

const destination = resolve(
  process.env['INIT_CWD'] ?? '.',
  process.argv[2] ?? join(checkout, 'release'),
);
const folder = temporaryFolder();
try {
  process.stderr.write('Packing...\n');
  const server = await pack('pack', '--pack-destination');
  const client = await pack('run', 'pack:client', '--');
  await verify(await install('quorate', server), await install('quorate-client', client));
  save([server, client]);
} finally {
  folder.remove();
}

/** Runs an npm command whose last argument is the output folder. @returns the tarball's path. */
async function pack(...args: readonly string[]): Promise<string> {
  return join(folder.path, await outputOf(checkout, ['npm', '--silent', ...args, folder.path]));
}

/** Installs a tarball in a new project that has the consumer programs. @returns the project. */
async function install(name: string, tarball: string): Promise<string> {
  process.stderr.write(`Installing ${basename(tarball)}...\n`);
  const project = join(folder.path, `uses-${name}`);
  mkdirSync(project);
  for (const [file, text] of Object.entries({ 'package.json': '{}', ...consumerPrograms(name) })) {
    writeFileSync(join(project, file), text);
  }
  await outputOf(project, ['npm', 'install', '--prefer-offline', '--engine-strict', tarball]);
  return project;
}

async function verify(serverProject: string, clientProject: string): Promise<void> {
  const quorate = join(serverProject, 'node_modules/.bin/quorate');
  await using cluster = await launchCluster(quorate, serverProject);
  const env = { TARGET: `quorate://${cluster.address}` };
  for (const project of [serverProject, clientProject]) {
    for (const program of ['service.mjs', 'service.cjs']) {
      assert.equal(await outputOf(project, [process.execPath, program], env), 'done');
      process.stderr.write(`ok  ${basename(project)}/${program}\n`);
    }
  }
}

function save(tarballs: readonly string[]): void {
  mkdirSync(destination, { recursive: true });
  let sums = '';
  for (const tarball of tarballs) {
    const name = basename(tarball);
    copyFileSync(tarball, join(destination, name));
    sums += `${createHash('sha256').update(readFileSync(tarball)).digest('hex')}  ${name}\n`;
  }
  writeFileSync(join(destination, 'SHA256SUMS'), sums);
  process.stdout.write(`Wrote to ${destination}:\n${sums}`);
}
