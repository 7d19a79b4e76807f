/** Snapshot restores of a cluster in which most nodes joined after its founding. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../src/client/index.ts';
import { NodeClient } from '../../src/client/transport/node-client.ts';
import {
  CliProcess,
  freePorts,
  runCli,
  temporaryFolder,
  until,
  writeReplicas,
} from '../support/processes.ts';

describe('a restored cluster', () => {
  const folder = temporaryFolder();
  const indexes = [0, 1, 2];
  const nodes: CliProcess[] = [];
  let ports: readonly number[];
  let client: QuorateClient;
  const address = (index: number) => `127.0.0.1:${ports[index]}`;
  const directory = (name: string, index: number) => join(folder.path, `${name}${index}`);
  const stop = () => Promise.all(nodes.splice(0).map((node) => node.kill()));
  const lockToken = () => client.lock('job', ({ token }) => token);

  function start(data: string, index: number, ...flags: readonly string[]): Promise<void> {
    const origin =
      index === 0 ? writeReplicas(folder.path, ports.slice(0, 1)) : `--join=${address(index - 1)}`;
    const words = [
      `replica${index}`,
      `${ports[index]}`,
      origin,
      `--data-dir=${directory(data, index)}`,
    ];
    const node = new CliProcess(['replica', ...words, ...flags]);
    nodes.push(node);
    return node.until(`replica${index} is ready`, () => node.isReady, 60_000);
  }

  async function restore(data: string): Promise<void> {
    await stop();
    for (const index of indexes)
      cpSync(directory('snapshot', index), directory(data, index), { recursive: true });
    await Promise.all(indexes.map((index) => start(data, index, '--restore')));
  }

  before(async () => {
    ports = await freePorts(3);
    for (const index of indexes) await start('original', index);
    client = await QuorateClient.connect(`quorate://${address(0)}`, { timeoutMs: 20_000 });
    await client.put('config:changed', 'before');
    await client.put('config:deleted', 'before');
    for (const index of indexes) {
      const { code, stderr } = await runCli([
        'snapshot',
        directory('snapshot', index),
        '-s',
        address(index),
      ]);
      assert.equal(code, 0, stderr);
    }
  });
  after(async () => {
    await client?.close();
    await stop();
    folder.remove();
  });

  it('rolls connected clients back, but not their fencing tokens', async () => {
    await client.put('config:changed', 'after');
    await client.delete('config:deleted');
    await client.put('config:added', 'after');
    const mirror = client.mirror('config:');
    await mirror.ready;
    await lockToken();
    const token = await lockToken();
    await restore('same');
    await until('the mirror has resynchronized', () => mirror.get('config:added') === undefined);
    assert.deepEqual(Object.fromEntries(mirror), {
      'config:changed': 'before',
      'config:deleted': 'before',
    });
    assert.ok((await lockToken()) > token);
  });

  it('serves at new addresses', async () => {
    ports = await freePorts(3);
    await restore('moved');
    for (const index of indexes) {
      const node = new NodeClient(address(index), { timeoutMs: 20_000 });
      const [cluster, { value }] = await Promise.all([
        node.describeCluster(),
        node.get('config:changed'),
      ]).finally(() => node.close());
      assert.deepEqual(
        cluster.nodes.map(({ port }) => port),
        ports,
      );
      assert.deepEqual(value, { kind: 'text', text: 'before' });
    }
  });
});
