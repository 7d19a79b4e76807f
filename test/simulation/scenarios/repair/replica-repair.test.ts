import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

describe('hinted handoff', () => {
  it('delivers a missed put to a restarted node within 5 s, without client traffic', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'HINTED-HANDOFF' });
    cluster.kill('replica1');
    await cluster.time.advance(2_000);
    const { explanation } = await cluster.put('replica0', 7, 'hello');
    assert.equal(explanation?.hintsStarted, 1);
    assert.equal(cluster.hints('replica0', 'replica1'), 1);
    void cluster.boot('replica1');
    await cluster.time.advance(5_000);
    assert.equal(cluster.held('replica1', 7), 'hello');
    assert.equal(cluster.hints('replica0', 'replica1'), 0);
  });

  it('keeps a hint for a replica that did not acknowledge by the deadline', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'HINTED-HANDOFF' });
    cluster.host('replica2').pause();
    await cluster.put('replica0', 7, 'hello');
    assert.equal(cluster.hints('replica0', 'replica2'), 0);
    await cluster.time.advance(2_100);
    assert.equal(cluster.hints('replica0', 'replica2'), 1);
  });
});

describe('read repair', () => {
  /** A cluster in which replica1 has restarted and is missing key 7. */
  const withStaleReplica = async () => {
    const cluster = await SimulatedCluster.start({ mode: 'READ-REPAIR' });
    cluster.kill('replica1');
    await cluster.time.advance(2_000);
    await cluster.put('replica0', 7, 'hello');
    void cluster.boot('replica1');
    await cluster.time.advance(20_000);
    assert.equal(cluster.held('replica1', 7), undefined);
    return cluster;
  };

  it('repairs a restarted node on the first read, and not before', async () => {
    for (const level of ['ONE', 'QUORUM'] as const) {
      const cluster = await withStaleReplica();
      assert.equal(await cluster.get('replica0', 7, level), 'hello');
      await cluster.time.advance(500);
      assert.equal(cluster.held('replica1', 7), 'hello', level);
    }
  });

  it('repairs the stale replica that served the read', async () => {
    const cluster = await withStaleReplica();
    assert.equal(await cluster.get('replica1', 7, 'ONE'), undefined);
    await cluster.time.advance(500);
    assert.equal(cluster.held('replica1', 7), 'hello');
  });

  it('does not access storage after the node has stopped', async () => {
    const cluster = await withStaleReplica();
    await cluster.get('replica1', 7, 'ONE');
    // The other replicas have reported a newer version, and a follow-up check of this node is
    // pending.
    await cluster.time.advance(150);
    const engine = cluster.engine('replica1');
    await cluster.time.settle(engine.drain());
    await cluster.time.settle(engine.stop());
    let questions = 0;
    engine.parts.storage.newestVersionOf = () => {
      questions++;
      return undefined;
    };
    await cluster.time.advance(500);
    assert.equal(questions, 0, 'the disk is closed');
  });
});

describe('a mode without repair', () => {
  it('leaves a stale replica as it is', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'NONE' });
    cluster.kill('replica1');
    await cluster.time.advance(2_000);
    await cluster.put('replica0', 7, 'hello');
    void cluster.boot('replica1');
    await cluster.time.advance(20_000);
    assert.equal(await cluster.get('replica0', 7, 'ONE'), 'hello');
    await cluster.time.advance(20_000);
    assert.equal(cluster.held('replica1', 7), undefined);
  });
});
