import assert from 'node:assert/strict';
import { it } from 'node:test';
import { CallOrder } from '../../../../src/client/adapters/call-order.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

it('runs the calls behind a long clear or backlog in order, and warns once', async (test) => {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  const warnings = test.mock.method(process, 'emitWarning', () => undefined).mock;
  const order = new CallOrder(client, new SimulatedHost(time));
  let done = 0;
  const work = (ms: number) => () => time.sleep(ms).then(() => done++);
  for (const queue of [
    () => [order.write('all', work(40_000)), order.merge('a', 'set', 1, work(1))],
    () => Array.from({ length: 1_000 }, () => order.write(['a'], work(40))),
  ]) {
    done = 0;
    const results = await time.settle(Promise.all([...queue(), order.follow(['a'], work(1))]));
    assert.deepEqual(results, [...results.keys()]);
  }
  assert.deepEqual(
    warnings.calls.map((call) => call.arguments[1]),
    [{ code: 'QUORATE_WRITE_BACKLOG' }],
  );
});
