/** Files with keys or values are private to their user, under the usual umask of 022. */
import assert from 'node:assert/strict';
import {
  chmodSync,
  cpSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, it } from 'node:test';
import { freePorts, ProcessCluster, runCli } from '../../support/processes.ts';

const node = 'replica0';
const umask = process.umask(0o022);
const cluster = new ProcessCluster({ isDurable: true }, await freePorts(1));
const directory = cluster.directory(node);
const at = (name: string): string => join(cluster.folder.path, name);
const modeOf = (path: string): number => statSync(path).mode & 0o777;

async function run(...words: readonly string[]): Promise<void> {
  const { code, stderr } = await runCli([...words, '-s', cluster.address(node), '--timeout=10s']);
  assert.equal(code, 0, stderr);
}

/** The files that have the key's name, and that the group or other users can reach and read. */
function exposed(folder: string): readonly string[] {
  return readdirSync(folder).flatMap((name) => {
    const path = join(folder, name);
    const stats = lstatSync(path);
    if ((stats.mode & 0o077) === 0) return [];
    if (stats.isDirectory()) return exposed(path);
    return stats.isFile() && readFileSync(path).includes('card-4111') ? [path] : [];
  });
}

function openToAll(folder: string): void {
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    const stats = lstatSync(join(folder, name));
    if (!stats.isSymbolicLink()) chmodSync(join(folder, name), stats.isFile() ? 0o644 : 0o755);
  }
}

before(async () => {
  mkdirSync(directory, { recursive: true });
  await cluster.start();
  await run('put', 'card-4111', 'secret');
});
after(async () => {
  await cluster.stop();
  process.umask(umask);
});

it('keeps data, snapshots, exports and salvages private, also in public directories', async () => {
  mkdirSync(at('existing'));
  writeFileSync(at('again.partial'), '');
  await run('snapshot', at('existing'));
  await run('snapshot', at('new'));
  await run('export', at('export'), `--metrics-file=${at('backup.prom')}`);
  await run('export', at('again'));
  await run('salvage', at('salvage'));
  await cluster.stopNode(node);
  assert.deepEqual(exposed(cluster.folder.path), []);
  assert.deepEqual([at('export'), at('new'), at('backup.prom')].map(modeOf), [0o600, 0o700, 0o644]);
});

it('tightens existing data at its start, and leaves other files alone', async () => {
  cpSync(at('new'), join(directory, 'discarded-earlier'), { recursive: true });
  writeFileSync(join(directory, 'notes.txt'), '');
  openToAll(directory);
  assert.notDeepEqual(exposed(directory), []);
  await cluster.restart(node);
  assert.deepEqual(exposed(directory), []);
  assert.deepEqual([directory, join(directory, 'notes.txt')].map(modeOf), [0o755, 0o644]);
  assert.doesNotMatch(cluster.node(node).stderr, /other local users/);
});

it('compacts into a private copy, which may be in a shared directory', async () => {
  await cluster.stopNode(node);
  openToAll(directory);
  mkdirSync(at('shared'));
  assert.equal((await runCli(['compact', directory, `--temp-dir=${at('shared')}`])).code, 0);
  assert.equal(modeOf(join(directory, 'data.mdb')), 0o600);
});
