/** One typed client while its nodes are killed and started again. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { QuorateClient, QuorateError } from '../../../src/client/index.ts';
import { type ProcessCluster, startCluster, until } from '../../support/processes.ts';
import { keys, NumberLoad } from '../../support/workloads/number-load.ts';

describe('the typed client during node failures', () => {
  let cluster: ProcessCluster;
  let client: QuorateClient;

  before(async () => {
    cluster = await startCluster({ isDurable: true });
    client = await QuorateClient.connect(`quorate://${cluster.address('replica0')}?timeout=10s`);
  });

  after(async () => {
    await client?.close();
    await cluster.stop();
  });

  it('completes every read and reports every write outcome correctly', async () => {
    const load = new NumberLoad(client);
    try {
      await load.more(100);
      for (const name of ['replica1', 'replica0']) {
        await cluster.kill(name);
        await load.more(150);
        await cluster.restart(name);
        await cluster.untilMet();
      }
      await load.more(100);
    } finally {
      await load.stop();
    }
    assert.deepEqual(load.wrong, []);
    assert.deepEqual(load.failedReads, []);
    assert.ok(load.failedWrites.length <= 2 * keys.length, `${load.failedWrites.length} failed`);
    for (const { code, mayHaveApplied } of load.failedWrites) assert.ok(mayHaveApplied, code);
  });

  it('reconnects after all nodes go down and restart in reverse order', async () => {
    await Promise.all(keys.map((key) => client.put(key, `value ${key}`)));
    await Promise.all(cluster.names.map((name) => cluster.kill(name)));
    await assert.rejects(client.put(7, 'x', { timeoutMs: 300 }), QuorateError);
    // The get waits for three nodes to start in turn, each of which takes seconds on a busy machine.
    const waiting = client.get(8, { timeoutMs: 30_000 });
    for (const name of [...cluster.names].reverse()) await cluster.restart(name);
    assert.equal(await waiting, 'value 8');
    await cluster.untilMet();
    const values = await Promise.all(keys.map((key) => client.get(key)));
    assert.deepEqual(
      values,
      keys.map((key) => `value ${key}`),
    );
    // One burst goes only to the fastest nodes, and the client avoids a node for 30 s after a slow failure.
    const coordinators = new Set<string | undefined>();
    const haveAllCoordinated = async () => {
      const read = (key: number) => client.getEntry(key, { explain: true });
      for (const { explanation } of await Promise.all(keys.map(read)))
        coordinators.add(explanation?.coordinator);
      return coordinators.size === 4;
    };
    await until('each node coordinates again', haveAllCoordinated, 45_000);
  });
});
