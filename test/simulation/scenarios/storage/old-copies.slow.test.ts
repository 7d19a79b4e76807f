/** Nodes return to a disk image that was taken after their last data mark. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { byteOrderedPartitioner } from '../../../../src/model/partitioner.ts';
import { dataPath } from '../../../support/disk/simulated-disk.ts';
import { cloneOf } from '../../../support/simulated-cluster.ts';
import type { SimulatedClusterOptions } from '../../../support/simulated-cluster-options.ts';
import { AdvisedOperator } from '../../simulator/advised-operator.ts';
import { takeSnapshots } from '../../simulator/backups.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

const key = 7;

/** A cluster in which the key is `old`, with an image of every node. */
async function imaged(options: SimulatedClusterOptions = {}) {
  const cluster = new OperatedCluster({
    nodes: 3,
    partitioner: byteOrderedPartitioner,
    ...options,
  });
  const { names, time } = cluster;
  const operator = new AdvisedOperator(cluster, cluster.random);
  const start = async (...nodes: readonly string[]) => {
    for (const node of nodes) operator.start(node);
    await time.advance(4_000);
  };
  await start(...names);
  await cluster.put('replica0', key, 'old', 'ALL');
  await time.advance(2_000);
  const images = new Map(names.map((node) => [node, cluster.disk(node).copyFolder(dataPath)]));
  const revert = (node: string) => {
    cluster.kill(node);
    cluster.disk(node).putBack(images.get(node) ?? assert.fail());
  };
  const write = async (level: 'QUORUM' | 'ALL') => {
    await cluster.put('replica0', key, 'new', level);
    await time.advance(1_000);
  };
  const refusalOf = (node: string) => cluster.exitMessages.get(node) ?? 'it is accepted';
  return { cluster, time, operator, start, revert, write, refusalOf };
}

/** Only replica1 has the newer write of the reverted replica0. */
async function withRevertedNode() {
  const scene = await imaged();
  scene.cluster.kill('replica2');
  await scene.write('QUORUM');
  scene.revert('replica0');
  return scene;
}

describe('a recent disk image', () => {
  it('is refused by the peer that saw a later write, and the advised rebuild keeps that write', async () => {
    const { cluster, operator, start, refusalOf } = await withRevertedNode();
    await start('replica0');
    assert.match(refusalOf('replica0'), /old copy.*replica1 has seen a newer one/);
    operator.lostDisks.add('replica0');
    assert.equal(await operator.recover(), 'healthy');
    assert.equal(cluster.held('replica0', key), 'new');
  });

  it('is refused although that peer has restarted', async () => {
    const { time, start, refusalOf } = await withRevertedNode();
    await time.advance(2_000);
    await start('replica1');
    await start('replica0');
    assert.match(refusalOf('replica0'), /old copy/);
  });

  it('is refused if its process was reverted too', async () => {
    const { cluster, start, revert, write, refusalOf } = await imaged();
    // The simulator reverts by restarting, which writes a few frames.
    for (let count = 0; count < 10; count++) await write('ALL');
    const { welcome } = cluster.engine('replica1').parts.links.linkTo('replica0') ?? {};
    revert('replica0');
    cluster.nextIncarnation = welcome?.incarnation;
    await start('replica0');
    assert.match(refusalOf('replica0'), /old copy/);
  });

  it('is refused by its seed before it takes a new address, and records that', async () => {
    const { cluster, start, revert, write, refusalOf } = await imaged();
    await write('ALL');
    revert('replica0');
    await cluster.time.advance(10_000);
    cluster.machines.set({ ...cluster.machines.of('replica0'), host: 'elsewhere' });
    cluster.announcing.add('replica0');
    await start('replica0');
    assert.match(refusalOf('replica0'), /has seen a newer one.*--accept-lost-records/);
    assert.ok(cluster.ring.addresses.every(({ host }) => host !== 'elsewhere'));
    await start('replica0');
    assert.match(refusalOf('replica0'), /a peer has refused it/);
    cluster.acceptingLoss.add('replica0');
    await start('replica0');
    assert.equal(await cluster.get('replica0', key, 'ALL'), 'new');
  });

  it('gives way to the newest directory, as advised', async () => {
    const { cluster, start, revert, write, refusalOf } = await imaged();
    await write('ALL');
    const newest = cluster.disk('replica0').copyFolder(dataPath);
    revert('replica0');
    await start('replica0');
    assert.match(refusalOf('replica0'), /start it with the newest one/);
    cluster.kill('replica0');
    cluster.disk('replica0').putBack(newest);
    await start('replica0');
    assert.equal(await cluster.get('replica0', key, 'ALL'), 'new');
  });
});

describe('a refused directory', () => {
  for (const spaceLevel of ['ample', 'exhausted'] as const) {
    it(`stays refused while the refusing peer is down, with ${spaceLevel} disk space`, async () => {
      const { cluster, operator, start, refusalOf } = await withRevertedNode();
      cluster.disk('replica0').fileSystem.spaceLevel = spaceLevel;
      await start('replica0');
      cluster.kill('replica0');
      cluster.kill('replica1');
      await start('replica2', 'replica0');
      assert.match(refusalOf('replica0'), /old copy.*a peer has refused it/);
      await assert.rejects(cluster.get('replica2', key), { code: 'NOT_ENOUGH_REPLICAS' });
      cluster.disk('replica0').fileSystem.heal();
      await start('replica1');
      operator.lostDisks.add('replica0');
      assert.equal(await operator.recover(), 'healthy');
      assert.equal(await cluster.get('replica0', key, 'ALL'), 'new');
    });
  }

  it('stays refused if a rebuild has replaced it, even beside a peer that missed the rebuild', async () => {
    const { cluster, start, revert, refusalOf } = await imaged();
    for (const node of ['replica0', 'replica2']) cluster.kill(node);
    cluster.wipe('replica0');
    await start('replica0');
    revert('replica0');
    await start('replica0');
    assert.match(refusalOf('replica0'), /has been replaced/);
    cluster.kill('replica1');
    await start('replica2', 'replica0');
    assert.match(refusalOf('replica0'), /a peer has refused it.*disable this service/);
  });

  it('is discarded by --rebuild, even if it holds an unfinished rebuild', async () => {
    const { cluster, time, operator, start, write, refusalOf } = await imaged();
    cluster.kill('replica0');
    cluster.wipe('replica0');
    await start('replica0');
    const image = cluster.disk('replica0').copyFolder(dataPath);
    await write('QUORUM');
    await time.advance(1_000);
    cluster.kill('replica0');
    cluster.disk('replica0').putBack(image);
    await start('replica0');
    assert.match(refusalOf('replica0'), /old copy/);
    operator.lostDisks.add('replica0');
    assert.equal(await operator.recover(), 'healthy');
  });

  it('passes no refusal to a snapshot', async () => {
    const { cluster, time, start } = await imaged();
    cluster.supersede('replica0');
    const snapshots = (await time.settle(takeSnapshots(cluster))) ?? assert.fail();
    for (const node of cluster.names) cluster.kill(node);
    for (const node of cluster.names) cluster.restore(node, snapshots.get(node));
    await start(...cluster.names);
    assert.equal(await cluster.get('replica0', key, 'ALL'), 'old');
  });
});

describe('--accept-lost-records, which the refusal advises where no rebuild can finish,', () => {
  it('brings back two of three nodes while the refusing peer runs, and repairs them', async () => {
    const { cluster, operator, start, revert, write, refusalOf } = await imaged();
    const pair = ['replica0', 'replica1'];
    cluster.markData('replica1');
    await write('ALL');
    for (const node of pair) revert(node);
    await start(...pair);
    for (const node of pair) {
      assert.match(refusalOf(node), /if they have lost data too.*once with --accept-lost-records/);
      cluster.acceptingLoss.add(node);
    }
    await start(...pair);
    assert.equal(await operator.recover(), 'healthy');
    for (const node of pair) assert.equal(cluster.held(node, key), 'new');
    await start(...pair);
    await cluster.put('replica0', key, 'newer', 'ALL');
    assert.equal(await cluster.get('replica1', key, 'ALL'), 'newer');
  });

  it('accepts no old copy if it was left over, until it is set anew as advised', async () => {
    const { cluster, start, revert, write, refusalOf } = await imaged();
    const restart = (acceptsLoss: boolean) => {
      cluster.kill('replica0');
      cluster.exitMessages.clear();
      if (acceptsLoss) cluster.acceptingLoss.add('replica0');
      return start('replica0');
    };
    await write('ALL');
    revert('replica0');
    await restart(true);
    assert.match(refusalOf('replica0'), /has seen a newer one.*first start without it/);
    for (let count = 0; count < 2; count++) {
      await restart(true);
      assert.match(refusalOf('replica0'), /a peer has refused it.*first start without it/);
    }
    await restart(false);
    assert.match(refusalOf('replica0'), /a peer has refused it/);
    for (let count = 0; count < 2; count++) {
      await restart(true);
      assert.equal(await cluster.get('replica0', key, 'ALL'), 'new');
    }
  });

  it('brings back the only replica of a key, and the next old copy is refused again', async () => {
    const { cluster, start, revert, write, refusalOf } = await imaged({ replicationFactor: 1 });
    await write('ALL');
    revert('replica0');
    await start('replica0');
    assert.match(refusalOf('replica0'), /or there are none.*once with --accept-lost-records/);
    cluster.acceptingLoss.add('replica0');
    await start('replica0');
    assert.equal(await cluster.get('replica1', key), 'old');
    revert('replica0');
    await start('replica0');
    assert.match(refusalOf('replica0'), /old copy/);
  });
});

describe('an intact node', () => {
  it('is not refused when heartbeats overtake its hello', async () => {
    const { cluster, time } = await imaged();
    const { names, network, random } = cluster;
    network.delayMs = () => (random.fraction() < 0.3 ? random.below(900) : 1);
    for (let round = 0; round < 400; round++) {
      const [node, peer] = [random.pick(names), random.pick(names)];
      // Closes the stream in one direction only.
      cluster.engine(node).parts.links.linkTo(peer)?.onMisdialed('another');
      await time.advance(random.below(50));
      cluster.startWrite(node, key, undefined, 'ONE', 500).catch(() => undefined);
      await time.advance(random.below(500));
    }
    assert.deepEqual(cluster.refusals, []);
  });

  it('is not outdated by the journal of a clone that never served', async () => {
    const { cluster, time, start } = await imaged();
    const { machines, network } = cluster;
    const clone = cloneOf('replica0');
    cluster.disk(clone).omitFlag();
    cluster.disk(clone).putBack(cluster.disk('replica0').copyFolder(dataPath));
    // replica1 reaches only the clone, which replica2 refuses as a duplicate.
    for (const machine of [clone, 'replica1']) machines.misled.set(machine, 'replica0');
    network.cut('replica0', 'replica1');
    network.cut('replica1', 'replica0');
    await start('replica1');
    const booted = cluster.boot(clone);
    await assert.rejects(time.settle(booted), /stop one of the two/);
    cluster.kill(clone);
    machines.misled.clear();
    network.heal();
    await start('replica1');
    assert.equal(await cluster.get('replica1', key, 'ALL'), 'old');
  });
});
