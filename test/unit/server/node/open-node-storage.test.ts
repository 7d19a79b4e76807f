import assert from 'node:assert/strict';
import { it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { JoinParams } from '../../../../src/server/node/joining/joining.ts';
import { openNodeStorage } from '../../../../src/server/node/open-node-storage.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

it('announces the local address if a seed refuses the host in the replicas file', async () => {
  const hosts: (string | undefined)[] = [];
  const joinCluster = async ({ host }: JoinParams) => {
    hosts.push(host);
    throw new QuorateError('CONFIGURATION', {}, `${host} is refused`);
  };
  const context = contextOf(new SimulatedHost(new SimulatedTime()));
  const opened = openNodeStorage(
    { ...context, directory: undefined, joinCluster, onFailure: assert.ifError },
    {
      node: context.node,
      clusterName: 'test',
      replicas: [{ name: context.node, host: 'localhost', port: 1 }],
      dataDirectory: '/nonexistent',
      join: 'seed:1',
    },
  );
  await assert.rejects(opened, /localhost is refused/);
  assert.deepEqual(hosts, ['localhost', undefined]);
});
