import assert from 'node:assert/strict';
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import {
  type CliProcess,
  freePorts,
  runCli,
  startNode,
  temporaryFolder,
  writeReplicas,
} from '../../support/processes.ts';

it('clients reject a recreated cluster and accept their own after a restore', async (test) => {
  const folder = temporaryFolder();
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const replicasFile = writeReplicas(folder.path, [port]);
  const data = join(folder.path, 'data');
  const snapshot = join(folder.path, 'snapshot');
  const start = (...flags: string[]): Promise<CliProcess> =>
    startNode({ name: 'replica0', port, replicasFile, args: ['--data-dir', data, ...flags] });
  let node = await start();
  const destroy = async (): Promise<void> => {
    await node.kill();
    rmSync(data, { recursive: true });
  };
  test.after(() => node.kill().finally(folder.remove));
  const connect = async (query: string): Promise<QuorateClient> => {
    const client = await QuorateClient.connect(`${address}?timeout=20s&${query}`);
    test.after(() => client.close());
    return client;
  };
  const pinned = [await connect('pipelining=on'), await connect('pipelining=off')];
  const unpinned = await connect('cluster-id=any');
  await unpinned.put('account', 'real');
  assert.equal((await runCli(['snapshot', snapshot, '-s', address])).code, 0);

  await destroy();
  node = await start();
  assert.equal(await unpinned.get('account'), undefined);
  for (const client of pinned) {
    const put = client.put('order', 'x', { timeoutMs: 2_000 });
    await assert.rejects(put, { message: /another cluster/, mayHaveApplied: false });
  }
  assert.equal(await unpinned.get('order'), undefined);

  await destroy();
  renameSync(snapshot, data);
  node = await start('--restore');
  for (const client of pinned) assert.equal(await client.get('account'), 'real');
});
