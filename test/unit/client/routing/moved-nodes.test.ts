import assert from 'node:assert/strict';
import { it } from 'node:test';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';
import { describedNode } from '../../../support/cluster/described-cluster.ts';

it('a client follows nodes that all move within seconds', async () => {
  const names = ['a', 'b', 'c'];
  const cluster = new FakeCluster([...names, ...names.map((name) => `new-${name}`)]);
  const hosts = new Map(names.map((name) => [name, name]));
  const publish = () => {
    const nodes = [...hosts].map(([name, host]) =>
      describedNode({ name, version: '1.0.0', host, port: 1 }),
    );
    for (const [node, host] of hosts) cluster.node(host).description = { node, nodes };
  };
  publish();
  const client = await cluster.connect();
  for (const name of names) {
    cluster.node(name).kill();
    await cluster.time.advance(2_000);
    hosts.set(name, `new-${name}`);
    publish();
    await cluster.time.advance(500);
  }
  await cluster.time.settle(client.put('k', 'v'));
  assert.equal(cluster.writes.length, 1);
});
