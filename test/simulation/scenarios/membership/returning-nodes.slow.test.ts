import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nextEpoch } from '../../../../src/server/ring/ring-change.ts';
import { dataPath } from '../../../support/disk/simulated-disk.ts';
import { AdvisedOperator } from '../../simulator/advised-operator.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

/** A new cluster of five nodes that holds key 7. */
async function founded() {
  const cluster = new OperatedCluster({ nodes: 5 });
  const { time } = cluster;
  await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
  await time.advance(2_000);
  await cluster.put('replica0', 7, 'kept', 'ALL');
  const operator = new AdvisedOperator(cluster, cluster.random);
  const removeLost = async (node: string) => {
    cluster.kill(node);
    await time.advance(4_000);
    await operator.changeRing('replica0', 'leave', { node, without: node });
  };
  const assertAllServe = async () => {
    await time.advance(10_000);
    assert.deepEqual([...cluster.exitMessages], []);
    for (const node of cluster.names) assert.equal(await cluster.get(node, 7, 'ALL'), 'kept');
    assert.equal(await operator.recover(), 'healthy');
  };
  return { cluster, time, operator, removeLost, assertAllServe };
}

describe('a removed node that returns with its old directory', () => {
  it('stops no member that was reinstalled meanwhile', async () => {
    const { operator, removeLost, assertAllServe } = await founded();
    await removeLost('replica4');
    for (const node of ['replica1', 'replica2']) await operator.reinstall('replica0', node);
    operator.start('replica4', true);
    await assertAllServe();
    await operator.changeRing('replica0', 'join', { node: 'replica4' });
    await assertAllServe();
  });

  it('stops no reinstalled member that starts at the same time', async () => {
    const { cluster, time, operator, removeLost, assertAllServe } = await founded();
    await removeLost('replica4');
    await operator.changeRing('replica0', 'leave', { node: 'replica1' });
    cluster.kill('replica1');
    cluster.disk('replica1').wipe();
    cluster.disk('replica1').omitFlag();
    await time.advance(4_000);
    operator.start('replica1', true);
    await time.advance(5);
    operator.start('replica4', true);
    await assertAllServe();
  });

  it('stops no member if it misses the response of its seed', async () => {
    const { cluster, time, operator, removeLost, assertAllServe } = await founded();
    await removeLost('replica4');
    await operator.reinstall('replica0', 'replica1');
    await time.settle(cluster.join('replica4', 'replica0'));
    operator.start('replica4');
    await assertAllServe();
  });
});

describe('a removed founder that starts with an empty directory', () => {
  it('is told to pass --join, and then joins', async () => {
    const { cluster, time, operator, removeLost, assertAllServe } = await founded();
    await removeLost('replica4');
    cluster.disk('replica4').wipe();
    cluster.disk('replica4').omitFlag();
    operator.start('replica4');
    await time.advance(10_000);
    assert.match(cluster.exitMessages.get('replica4') ?? '', /start it with --join HOST:PORT/);
    operator.start('replica4', true);
    await assertAllServe();
    await operator.changeRing('replica0', 'join', { node: 'replica4' });
    await assertAllServe();
  });
});

describe('a member that was down while a peer left and joined with a new directory', () => {
  /** The member has no tokens, so ring changes do not wait for it. It can reach only that peer. */
  async function missRejoin() {
    const scene = await founded();
    const { cluster, operator } = scene;
    const member = await operator.startNewNode();
    cluster.kill(member);
    await operator.reinstall('replica0', 'replica1', member);
    for (const node of cluster.founders) if (node !== 'replica1') cluster.network.cut(member, node);
    const isLinked = () => cluster.engine(member).parts.links.isLive('replica1');
    return { ...scene, member, isLinked };
  }

  it('waits for the ring instead of stopping that peer', async () => {
    const { cluster, time, operator, assertAllServe, member, isLinked } = await missRejoin();
    operator.start(member);
    await time.advance(10_000);
    assert.ok(!isLinked());
    cluster.network.heal();
    await assertAllServe();
    assert.ok(isLinked());
  });

  it('accepts that peer if it starts with --join, as advised', async () => {
    const { time, operator, member, isLinked } = await missRejoin();
    operator.start(member, true);
    await time.advance(10_000);
    assert.ok(isLinked());
  });
});

describe('a member that has missed ring changes', () => {
  it('does not let the former directory of a peer lock out its current one', async () => {
    const { cluster, time, operator, removeLost, assertAllServe } = await founded();
    const member = await operator.startNewNode();
    const disk = cluster.disk('replica1');
    await removeLost('replica1');
    const former = disk.copyFolder(dataPath);
    disk.wipe();
    disk.omitFlag();
    operator.start('replica1', true);
    await time.advance(6_000);
    cluster.kill(member);
    await time.advance(4_000);
    await operator.changeRing('replica0', 'join', { node: 'replica1', without: member });
    cluster.kill('replica1');
    const current = disk.copyFolder(dataPath);
    operator.start(member);
    await time.advance(4_000);

    disk.putBack(former);
    for (const node of cluster.founders)
      if (node !== 'replica1') cluster.network.cut('replica1', node);
    operator.start('replica1');
    await time.advance(6_000);
    assert.ok(!cluster.engine(member).parts.links.isLive('replica1'));
    cluster.kill('replica1');
    cluster.network.heal();
    disk.putBack(current);
    operator.start('replica1');
    await assertAllServe();
  });

  it('does not let an old copy of a peer that has gained tokens lock out the original', async () => {
    const { cluster, time, operator, assertAllServe } = await founded();
    const peer = await operator.startNewNode();
    const member = await operator.startNewNode();
    const disk = cluster.disk(peer);
    const copy = disk.copyFolder(dataPath);
    cluster.markData(peer);
    await time.advance(2_000);
    cluster.kill(member);
    await time.advance(4_000);
    await operator.changeRing('replica0', 'join', { node: peer, without: member });
    cluster.kill(peer);
    const original = disk.copyFolder(dataPath);
    operator.start(member);
    await time.advance(4_000);

    disk.putBack(copy);
    for (const node of cluster.founders) cluster.network.cut(peer, node);
    operator.start(peer);
    await time.advance(6_000);
    assert.ok(!cluster.engine(member).parts.links.isLive(peer));
    cluster.kill(peer);
    cluster.network.heal();
    disk.putBack(original);
    operator.start(peer);
    await assertAllServe();
  });

  it('still refuses an old copy of a peer that has kept its tokens', async () => {
    const { cluster, time, operator } = await founded();
    const copy = cluster.disk('replica1').copyFolder(dataPath);
    cluster.markData('replica1');
    await time.advance(2_000);
    for (const node of ['replica1', 'replica4']) cluster.kill(node);
    const { ringChanges } = cluster.engine('replica0').parts;
    for (const epoch of [cluster.ring.epoch, cluster.ring.epoch + 1]) {
      await time.settle(
        ringChanges.decide((ring) => (ring.epoch === epoch ? nextEpoch(ring, {}) : undefined)),
      );
    }
    operator.start('replica4');
    await time.advance(4_000);
    assert.equal(cluster.engine('replica4').parts.ring.current.epoch, cluster.ring.epoch);
    for (const node of ['replica0', 'replica2', 'replica3']) cluster.kill(node);
    cluster.disk('replica1').putBack(copy);
    operator.start('replica1');
    await time.advance(4_000);
    assert.match(cluster.exitMessages.get('replica1') ?? 'it is accepted', /old copy/);
  });
});
