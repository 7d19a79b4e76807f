import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { everything } from '../../../../src/model/key-range.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { testSeed } from '../../../support/seed.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';
import { ReturningWatcher } from '../../../support/workloads/returning-watcher.ts';
import { numberedKeys, storeKeys } from '../../../support/workloads/stored-keys.ts';
import { WatchingClient } from '../../../support/workloads/watching-client.ts';

const key = 's'.charCodeAt(0);

async function restart(cluster: SimulatedCluster, node: string): Promise<void> {
  await cluster.time.settle(cluster.stopNode(node));
  await cluster.time.settle(cluster.boot(node));
}

describe('a planned restart', () => {
  for (const nodes of [1, 3, 5]) {
    it(`of each of ${nodes} nodes shows watchers only the changes made meanwhile`, async () => {
      const options = { nodes, replicationFactor: Math.min(nodes, 3), isDurable: true };
      const cluster = await SimulatedCluster.start({ ...options, partitioner: hashPartitioner });
      const { time } = cluster;
      await storeKeys(cluster, numberedKeys('config:', 50), 'same');
      const client = await time.settle(connectClient(cluster));
      const seen = Array.from({ length: 6 }, () => new Set<string>());
      const watching = seen.map(async (events) => {
        for await (const event of client.watch({ prefix: 'config:' })) {
          events.add('key' in event ? `${event.type} ${event.key}` : event.type);
        }
      });
      await time.advance(1_000);
      const expected = new Set(['current']);
      for (const [step, node] of [...cluster.names, ...cluster.names].entries()) {
        await restart(cluster, node);
        await time.until(() =>
          cluster.names.every((one) => cluster.engine(node).parts.links.isLive(one)),
        );
        await time.advance(300);
        await time.settle(client.put(`config:new${step}`, 'x'));
        expected.add(`put config:new${step}`);
      }
      await time.advance(10_000);
      for (const events of seen) assert.deepEqual(events, expected);
      await time.settle(Promise.all([client.close(), ...watching]));
    });
  }

  it('of all nodes lets a disconnected watcher resume', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    const watcher = new ReturningWatcher('s');
    await cluster.time.settle(watcher.catchUp(cluster.engine('replica0')));
    await cluster.writeIf('replica1', key, { kind: 'add', by: 7n });
    for (const node of [...cluster.names, ...cluster.names]) await restart(cluster, node);
    await cluster.time.settle(watcher.catchUp(cluster.engine('replica2')));
    assert.deepEqual([watcher.values.get('s'), watcher.restarts], ['7', 0]);
  });

  it('ends a watch with a position that survives the overflow of older history', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    const query = { range: everything, includesCurrent: false, position: undefined };
    const times: number[] = [];
    const watching = (async () => {
      for await (const { position } of cluster.engine('replica0').parts.watches.watch(query)) {
        times.push(Number(Buffer.from(position).toString().split(' ')[2]));
      }
    })();
    await cluster.time.advance(10_000);
    await cluster.time.settle(Promise.all([cluster.stopNode('replica0'), watching]));
    assert.ok((times.at(-1) ?? 0) - (times[0] ?? 0) > 9_000, `${times}`);
  });
});

describe('a watch whose position is in the log of only one replica', () => {
  /** Replica 2 alone keeps its log, and misses the writes of `change`. */
  async function resumeAfter(change: (cluster: SimulatedCluster) => Promise<unknown>) {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, mode: 'NONE' });
    const { network, time } = cluster;
    await cluster.put('replica0', key, 'old', 'ALL');
    await storeKeys(cluster, numberedKeys('same', 20), 'same');
    const watcher = new ReturningWatcher('s');
    await time.settle(watcher.catchUp(cluster.engine('replica0')));
    watcher.values.delete('same000000');
    network.cut('replica0', 'replica2');
    await change(cluster);
    for (const node of ['replica0', 'replica1']) cluster.kill(node);
    network.heal();
    await time.settle(Promise.all([cluster.boot('replica0'), time.sleep(15_000)]));
    await time.settle(watcher.catchUp(cluster.engine('replica0')));
    assert.deepEqual([watcher.restarts, watcher.values.has('same000000')], [0, false]);
    return watcher.values.get('s');
  }

  it('receives a put that this replica missed, and no replay', async () => {
    assert.equal(await resumeAfter((cluster) => cluster.put('replica0', key, 'new')), 'new');
  });

  it('receives a delete that this replica missed', async () => {
    assert.equal(await resumeAfter((cluster) => cluster.delete('replica0', key)), undefined);
  });

  it('receives a write that a running feed resolved without this replica', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, mode: 'NONE' });
    const { network, time } = cluster;
    const watcher = new ReturningWatcher('s');
    await time.settle(watcher.catchUp(cluster.engine('replica0')));
    for (const node of ['replica0', 'replica1']) {
      cluster.kill(node);
      await time.settle(cluster.boot(node));
    }
    const range = { start: Uint8Array.of(key), end: Uint8Array.of(key + 1) };
    const other = new WatchingClient(cluster, new SeededRandom(testSeed), { range });
    other.next = 'replica1';
    void other.run();
    await time.advance(5_000);
    network.cut('replica0', 'replica2');
    await cluster.put('replica0', key, 'new');
    await time.advance(100);
    assert.deepEqual([other.told, cluster.held('replica2', key)], [['73=new'], undefined]);
    await time.settle(watcher.catchUp(cluster.engine('replica1')));
    assert.deepEqual([watcher.values.get('s'), watcher.restarts], ['new', 0]);
  });
});
