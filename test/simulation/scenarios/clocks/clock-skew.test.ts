import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const hourMs = 3_600_000;

describe('one skewed clock', () => {
  it('blocks no key when it is stepped between the version query and the store', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3 });
    const put = cluster.startWrite('replica0', 7, textValue('a'), 'QUORUM', 1_000);
    cluster.host('replica0').skewMs = hourMs;
    await assert.rejects(cluster.time.settle(put));
    cluster.host('replica0').skewMs = 0;
    await cluster.time.advance(30_000);
    assert.equal(cluster.held('replica0', 7), undefined);
    await cluster.put('replica1', 7, 'b');
    assert.equal(await cluster.get('replica0', 7, 'ALL'), 'b');
  });

  it('blocks no key when its node is isolated after the skew was detected', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 4 });
    cluster.host('replica0').skewMs = hourMs;
    await cluster.time.advance(3_000);
    await assert.rejects(cluster.put('replica0', 7, 'a', 'ONE'), { code: 'CLOCK_SKEW' });
    cluster.network.isolate('replica0');
    await cluster.time.advance(2_000);
    await assert.rejects(cluster.put('replica0', 7, 'a', 'ONE'), { code: 'CLOCK_SKEW' });
    cluster.network.heal();
    cluster.host('replica0').skewMs = 0;
    await cluster.time.advance(30_000);
    await cluster.put('replica1', 7, 'b');
    for (const node of cluster.names) assert.equal(await cluster.get(node, 7, 'ALL'), 'b');
  });
});
