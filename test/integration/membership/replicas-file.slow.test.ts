import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { it } from 'node:test';
import { startCluster, until } from '../../support/processes.ts';

it('status warns while a node cannot reload its replicas file', async (test) => {
  const cluster = await startCluster({ nodes: 1 });
  test.after(() => cluster.stop());
  const client = cluster.client('replica0');
  const warnings = async () => (await client.describeCluster()).warnings.join('\n');
  const original = readFileSync(cluster.replicasFile, 'utf8');

  writeFileSync(cluster.replicasFile, `${original}\nadded 127.0.0.1 1\n`);
  await until('status warns', async () => (await warnings()) !== '');
  assert.match(await warnings(), /^replica0 cannot reload its replicas file/);

  writeFileSync(cluster.replicasFile, original);
  await until('the warning has ended', async () => (await warnings()) === '');
});
