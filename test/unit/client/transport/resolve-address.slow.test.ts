import assert from 'node:assert/strict';
import { after, before, describe, it, mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateClient } from '../../../../src/client/index.ts';
import { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { HostResolver, systemResolver } from '../../../../src/runtime/host-resolver.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { TestCluster } from '../../../../src/testing/index.ts';

describe('a client that connects by host name', { concurrency: true }, () => {
  let cluster: TestCluster;
  let lateLookups = 0;
  const addressOf = (host: string): string =>
    cluster.address('replica0').replace(/.*:/, `${host}:`);

  before(async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    const resolver = new HostResolver(new SystemClock(), async (host) => {
      if (host === 'slow.test') await sleep(5_100, undefined, { ref: false });
      else if (host !== 'late.test' || lateLookups++ < 3)
        throw Object.assign(new Error(host), { code: 'ENOTFOUND' });
      return [{ address: '127.0.0.1', family: 4 }];
    });
    mock.method(systemResolver, 'resolve', resolver.resolve.bind(resolver));
  });
  after(() => cluster.stop());

  for (const host of ['slow.test', 'late.test']) {
    it(`reaches ${host} with default options`, async (test) => {
      const client = await QuorateClient.connect(addressOf(host));
      test.after(() => client.close());
      await client.put(host, 'x');
      const values: unknown[] = [];
      for await (const { value } of client.list({ prefix: host })) values.push(value);
      assert.deepEqual(values, ['x']);
    });
  }

  it("does not count a slow lookup against a command's timeout", async (test) => {
    const client = new NodeClient(addressOf('slow.test'));
    test.after(() => client.close());
    await client.connect(2_000);
    assert.equal((await client.describeCluster()).node, 'replica0');
  });

  it('names DNS as the cause of a failure', async () => {
    const connecting = QuorateClient.connect(addressOf('typo.test'), { connectTimeoutMs: 200 });
    await assert.rejects(connecting, /DNS lookup of typo.test failed: unknown host/);
  });
});
