/** The typed client's transactions over real connections. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { json } from '../../../src/client/index.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { outgoingRequest } from '../../../src/wire/codecs/outgoing-request.ts';
import { temporaryFolder } from '../../support/processes.ts';

describe('transactions of the typed client', () => {
  it('apply once in a test cluster, with and without pipelining, while a node restarts', async () => {
    await using cluster = await TestCluster.start({ nodes: 3 });
    const options = { receipt: { prefix: 'receipt:' }, timeoutMs: 30_000 };
    const clients = [await cluster.connect(), await cluster.connect({ pipelining: false })];
    const working = clients.map(async (client) => {
      const counters = client.view(json<number>(), { prefix: 'counter:' });
      for (let round = 0; round < 10; round++) {
        await client.transaction(async (tx) => {
          const view = tx.view(counters);
          for (const key of ['a', 'b']) view.put(key, ((await view.get(key)) ?? 0) + 1);
        }, options);
      }
    });
    const [coordinator = ''] = cluster.replicasOf('counter:a');
    const restarting = cluster.kill(coordinator).then(() => cluster.restart(coordinator));
    await Promise.all([...working, restarting]);
    for (const client of clients) {
      assert.deepEqual(await client.getMany(['counter:a', 'counter:b']), [20, 20]);
      const { current } = await client.transact([{ key: 'counter:a', ifAbsent: true, put: 0 }]);
      assert.equal(current?.value, 20);
    }
  });

  it('work on every node as soon as a test cluster has started, also on disk', async (context) => {
    const folder = temporaryFolder();
    context.after(folder.remove);
    for (const options of [{}, { dataDirectory: folder.path }]) {
      await using cluster = await TestCluster.start({ nodes: 3, ...options });
      for (const coordinator of cluster.nodes) {
        const client = await cluster.connect({ coordinator, timeoutMs: 10_000 });
        assert.ok((await client.transact([{ key: coordinator, ifAbsent: true, put: 1 }])).applied);
      }
    }
  });

  it('need an explicit QUORUM on a client with another default level', async () => {
    await using cluster = await TestCluster.start({ nodes: 1 });
    const client = await cluster.connect({ consistency: 'ONE' });
    const steps = [{ key: 'a', put: 1 }];
    await assert.rejects(client.transact(steps), { code: 'INVALID_CONSISTENCY' });
    assert.ok((await client.transact(steps, { consistency: 'QUORUM' })).applied);
  });

  it('name the cause if a node has no Transact method', async (context) => {
    const server = new Server();
    context.after(() => server.forceShutdown());
    const port = await new Promise<number>((resolve) => {
      server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, bound) =>
        resolve(bound),
      );
    });
    const client = new NodeClient(`127.0.0.1:${port}`);
    context.after(() => client.destroy());
    const request = outgoingRequest('put', 'a', undefined, 'QUORUM', {});
    await assert.rejects(client.call({ ...request, transaction: Buffer.alloc(0) }), {
      code: 'UNIMPLEMENTED',
      mayHaveApplied: false,
      message: /earlier release, which has no transactions/,
    });
  });
});
