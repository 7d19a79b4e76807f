/** Signals that end the wait for a connection or for a test cluster. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { getEventListeners, once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { TestCluster } from '../../../src/testing/index.ts';

it('an aborted connect leaves nothing that keeps the process alive', async (test) => {
  const silent = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  test.after(() => silent.close());
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const program = `
    import { QuorateClient } from '${new URL('../../../src/client/index.js', import.meta.url)}';
    for (const target of ['quorate://${address}', 'zookeeper://${address}/root']) {
      for (const signal of [AbortSignal.abort(), AbortSignal.timeout(300)]) {
        const options = { signal, connectTimeoutMs: 600_000 };
        const error = await QuorateClient.connect(target, options).catch((thrown) => thrown);
        console.log(error.code, error.cause === signal.reason);
      }
    }`;
  const args = ['--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 60_000 });
  assert.equal(stdout, 'CANCELLED true\n'.repeat(4));
});

it('a signal covers only the wait for a test cluster, a client or a fault', async () => {
  const controller = new AbortController();
  const { signal } = controller;
  await using cluster = await TestCluster.start({ nodes: 2, signal });
  await using client = await cluster.connect({ signal, timeoutMs: 20_000 });
  assert.deepEqual(getEventListeners(signal, 'abort'), []);
  const starting = TestCluster.start({ nodes: 1, signal });
  const begun = cluster.restart('replica0', { signal });
  const queued = cluster.kill('replica1', { signal });
  await Promise.resolve();
  controller.abort();
  await Promise.all([
    assert.rejects(starting, { code: 'CANCELLED' }),
    assert.rejects(begun, { code: 'CANCELLED', mayHaveApplied: true }),
    assert.rejects(queued, { code: 'CANCELLED', mayHaveApplied: false }),
  ]);
  await cluster.heal();
  assert.deepEqual(cluster.running, cluster.nodes);
  await client.put('a', 'x');
});
