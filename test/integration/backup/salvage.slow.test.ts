import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { allCommands } from '../../../src/cli/all-commands.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { runLine } from '../../support/cli/run-line.ts';
import { startCluster, until } from '../../support/processes.ts';

it('quorate salvage reads a lone survivor or its snapshot into an importable export', async (t) => {
  const cluster = await startCluster({ nodes: 3, isDurable: true });
  t.after(() => cluster.stop());
  const path = (name: string) => join(cluster.folder.path, name);
  const read = (name: string) => readFileSync(path(name), 'utf8');
  const run = (line: string, address = cluster.address('replica1')) =>
    runLine(allCommands, `${line} -s ${address}`);
  const salvage = (file: string, from = 'nightly') =>
    run(`salvage ${path(file)} -o json --export ${path(from)}`);
  const client = cluster.client('replica0', { consistency: 'ALL', timeoutMs: 20_000 });
  const value = { kind: 'text', text: 'x' } as const;
  await Promise.all(Array.from({ length: 300 }, (_, index) => client.put(`key:${index}`, value)));
  await run(`export ${path('nightly')}`);
  await client.delete('key:0');
  await client.put('added', value);
  await run(`snapshot ${path('snapshot')}`);
  await Promise.all(cluster.names.map((name) => cluster.kill(name)));
  await assert.rejects(salvage('out'), /cannot read survivor/);

  await cluster.restart('replica1');
  const { stdout, stderr } = await salvage('out');
  assert.equal(stderr, '');
  assert.deepEqual(JSON.parse(stdout), {
    fromSurvivors: 301,
    fromExport: 0,
    dropped: 0,
    tokensWithoutSurvivor: [],
  });
  const clustersIn = (name: string) =>
    new Set(
      read(name)
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).cluster),
    );
  assert.deepEqual(clustersIn('out'), clustersIn('nightly'));

  const [clusterId] = String([...clustersIn('out')][0]).split('.');
  assert.equal((await salvage('pinned', `nightly --cluster-id ${clusterId}`)).code, 0);
  await assert.rejects(
    salvage('other', `nightly --cluster-id ${'0'.repeat(16)}`),
    /belongs to cluster/,
  );

  // The first release spelled the key "a" as 97.
  const old = { key: '97', token: 97, tombstone: false, kind: 'text', value: 'x' };
  const { version } = JSON.parse(read('nightly').split('\n')[0] ?? '');
  writeFileSync(path('old'), `${JSON.stringify({ ...old, version })}\n`);
  await assert.rejects(salvage('misread', 'old --allow-incomplete'), /cannot use this export/);

  writeFileSync(path('torn'), read('nightly').slice(0, 5_000));
  await assert.rejects(salvage('partly', 'torn'), /--allow-incomplete/);
  assert.ok(!readdirSync(cluster.folder.path).some((name) => name.startsWith('partly')));
  assert.equal((await salvage('partly', 'torn --allow-incomplete')).code, 0);

  await cluster.kill('replica1');
  rmSync(cluster.directory('replica1'), { recursive: true });
  renameSync(path('snapshot'), cluster.directory('replica1'));
  // The node never becomes ready without its peers.
  cluster.restart('replica1', '--restore').catch(() => undefined);
  await until(
    'the snapshot is salvaged',
    () => salvage('restored').then(Boolean, () => false),
    30_000,
  );
  assert.equal(read('restored'), read('out'));

  const successor = await TestCluster.start({ nodes: 1 });
  t.after(() => successor.stop());
  assert.equal((await run(`import ${path('out')}`, successor.address('replica0'))).code, 0);
  const reader = await successor.connect();
  assert.deepEqual(await Promise.all(['key:0', 'key:1', 'added'].map((key) => reader.get(key))), [
    undefined,
    'x',
    'x',
  ]);
});

it('saves the keys, as status advises, when the files of all running nodes are deleted', async (t) => {
  const cluster = await startCluster({ nodes: 3, isDurable: true });
  t.after(() => cluster.stop());
  const run = (line: string) => runLine(allCommands, `${line} -s ${cluster.address('replica0')}`);
  const assertSaves = async (command: string) => {
    const file = join(cluster.folder.path, command);
    assert.equal((await run(`${command} ${file}`)).code, 0);
    const successor = await TestCluster.start({ nodes: 1 });
    t.after(() => successor.stop());
    await runLine(allCommands, `import ${file} -s ${successor.address('replica0')}`);
    assert.equal(await (await successor.connect()).get('key'), 'precious');
  };
  const client = cluster.client('replica0', { consistency: 'ALL', timeoutMs: 20_000 });
  await client.put('key', { kind: 'text', text: 'precious' });
  for (const name of cluster.names) rmSync(cluster.directory(name), { recursive: true });
  const advice = 'Do not stop replica0, replica1 and replica2';
  await until(advice, async () => (await run('status')).stderr.includes(advice), 30_000);
  await assertSaves('export');
  await Promise.all([cluster.kill('replica1'), cluster.kill('replica2')]);
  await assertSaves('salvage');
});
