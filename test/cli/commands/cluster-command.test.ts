import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LaunchedNode } from '../../../src/cli/cluster/launched-node.ts';
import { LocalCluster } from '../../../src/cli/cluster/local-cluster.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

describe('quorate cluster', () => {
  it('starts one process for two concurrent restarts', async ({ mock }) => {
    const start = mock.method(LaunchedNode.prototype, 'start', async () => undefined);
    mock.getter(LaunchedNode.prototype, 'state', () =>
      start.mock.callCount() === 0 ? 'stopped' : 'starting',
    );
    const cluster = new LocalCluster(
      { clock: new SimulatedHost(new SimulatedTime()) },
      {
        replicas: [{ name: 'a', host: '127.0.0.1', port: 1 }],
        argsOf: () => [],
        restarts: false,
        onLine: () => undefined,
        say: () => undefined,
      },
    );
    await Promise.all([cluster.restart('a'), cluster.restart('a')]);
    assert.equal(start.mock.callCount(), 1);
  });
});
