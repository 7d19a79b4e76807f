/** A client whose coordinator is a node with two addresses: `a:1` in the topology, and `alias:1`. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Calls } from '../../../../src/client/routing/calls.ts';
import { FakeCluster } from '../../../support/client/fake-cluster.ts';
import { describedNode } from '../../../support/cluster/described-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';

async function connect(coordinator: string) {
  const cluster = new FakeCluster(['a', 'b', 'down']);
  cluster.node('down').kill();
  const list = (...names: string[]) => {
    const nodes = names.map((name) =>
      describedNode({ name, version: '1.0.0', host: name, port: 1 }),
    );
    for (const node of cluster.nodes.values()) node.description = { nodes };
  };
  list('a', 'b');
  const nodeAt = new Map(Object.entries({ 'alias:1': 'a', 'a:1': 'a', 'b:1': 'b' }));
  const connections = new Set<{ readonly address: string }>();
  const open = (address: string) => {
    const connection = cluster.node(nodeAt.get(address) ?? 'down').open();
    const entry = { address };
    connections.add(entry);
    const close = () => {
      connections.delete(entry);
      connection.close();
    };
    return { ...connection, close };
  };
  const seeds = { list: async () => [{ address: 'alias:1' }] };
  const calls = new Calls(
    { clock: cluster.host, random: new SeededRandom(1), seeds, open },
    { coordinator, isPipelining: true, isHedging: true },
  );
  await cluster.time.settle(calls.connect(5_000));
  /** Asserts that a write reaches the node, and that the client has no duplicate connection. */
  const assertServedBy = async (node: string, addresses: readonly string[]) => {
    await cluster.time.advance(60_000);
    await cluster.time.settle(cluster.view(calls).put('k', 'v'));
    assert.equal(cluster.writes.at(-1), `${node} k=v`);
    assert.deepEqual([...connections].map(({ address }) => address).sort(), addresses);
  };
  return { cluster, list, nodeAt, assertServedBy };
}

describe('a coordinator with two addresses', () => {
  for (const coordinator of ['alias:1', 'a:1']) {
    for (const late of ['alias:1', 'a:1']) {
      it(`serves as ${coordinator} after restarts in which ${late} connects last`, async () => {
        const { cluster, nodeAt, assertServedBy } = await connect(coordinator);
        await assertServedBy('a', [coordinator, 'b:1']);
        for (let restart = 0; restart < 3; restart++) {
          cluster.node('a').kill();
          nodeAt.delete(late);
          await cluster.time.advance(20_000);
          cluster.node('a').restart();
          await cluster.time.advance(20_000);
          nodeAt.set(late, 'a');
          await assertServedBy('a', [coordinator, 'b:1']);
        }
      });
    }
  }

  it('serves again after its node has left the cluster and returned', async () => {
    const { cluster, list, assertServedBy } = await connect('alias:1');
    await assertServedBy('a', ['alias:1', 'b:1']);
    cluster.node('a').kill();
    list('b');
    await cluster.time.advance(20_000);
    list('a', 'b');
    cluster.node('a').restart();
    await assertServedBy('a', ['alias:1', 'b:1']);
  });
});

it('names a coordinator that the cluster does not have', () =>
  assert.rejects(connect('typo'), /no node that has responded is the coordinator typo/));
