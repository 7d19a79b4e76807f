import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LaunchedNode } from '../../../../src/cli/cluster/launched-node.ts';
import { LocalCluster } from '../../../../src/cli/cluster/local-cluster.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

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

  it('does not take the messages of `node --watch` for readiness', async ({ mock }) => {
    mock.property(process, 'env', { ...process.env, WATCH_REPORT_DEPENDENCIES: '1' });
    const listeners = { onLine: () => undefined, onExit: () => undefined };
    const node = new LaunchedNode({ name: 'a', args: ['version', '--unknown'], ...listeners });
    await assert.rejects(node.start(), /a did not start: --unknown is not a flag/);
  });
});
