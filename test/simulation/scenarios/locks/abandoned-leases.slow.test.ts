/** A lease is proposed, its caller gives up, and the proposal is completed after the lease has expired. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { durationToWire } from '../../../../src/wire/version-proto.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { startSharedLock } from '../../../support/workloads/shared-lock.ts';

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
  const client = await cluster.time.settle(connectClient(cluster));
  const recipes = {
    tryLock: async (name: string, ttlMs: number) =>
      (await client.tryLock(name, { ttlMs }, () => 1)).ran,
    claim: async (name: string, ttlMs: number) =>
      (await client.claim(name, { ttlMs }, () => 1)).done,
  };
  return { cluster, time: cluster.time, recipes };
}

describe('a lease that nobody ever held', () => {
  for (const recipe of ['tryLock', 'claim'] as const) {
    it(`does not make ${recipe} skip its job after stalled disks`, async () => {
      const { cluster, time, recipes } = await start();
      // After a recent write, the prepare needs no fsync.
      await time.settle(recipes[recipe]('warm', 30_000));
      const startMs = time.nowMs;
      for (const node of cluster.names) {
        const { fileSystem } = cluster.disk(node);
        fileSystem.stall();
        time.at(startMs + 15_000, () => fileSystem.resume());
      }
      await assert.rejects(time.settle(recipes[recipe]('job', 30_000)), { mayHaveApplied: true });
      await time.advance(startMs + 60_000 - time.nowMs);
      assert.equal(await time.settle(recipes[recipe]('job', 30_000)), true);
    });
  }

  for (const recipe of ['tryLock', 'claim'] as const) {
    it(`makes ${recipe} fail instead of skipping its job if the timers were lost`, async () => {
      const { cluster, time, recipes } = await start();
      await time.settle(recipes[recipe]('warm', 30_000));
      const key = `${recipe === 'claim' ? 'claim' : 'lock'}:job`;
      const client = await time.settle(connectClient(cluster));
      await time.settle(client.put(key, { holder: 'gone' }, { ifAbsent: true, ttlMs: 30_000 }));
      for (const node of cluster.names) cluster.kill(node);
      await time.advance(40_000);
      await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
      await time.advance(3_000);
      const refusal = { code: 'WRITE_TIMEOUT', mayHaveApplied: false };
      await assert.rejects(time.settle(recipes[recipe]('job', 30_000)), refusal);
      await time.advance(30_000);
      assert.equal(await time.settle(recipes[recipe]('job', 30_000)), true);
    });
  }

  it('does not keep its replica from stopping gracefully', async () => {
    const { cluster, time, recipes } = await start();
    const hasProposal = (node: string) => cluster.engine(node).parts.storage.proposals.count > 0;
    cluster.network.delayMs = () => 5;
    const refused = assert.rejects(recipes.tryLock('job', 30_000));
    await time.until(() => cluster.names.some(hasProposal), 1_000, 1);
    const holder = cluster.names.find(hasProposal) ?? assert.fail();
    for (const node of cluster.names) if (node !== holder) cluster.kill(node);
    await time.settle(refused, 60_000);
    assert.ok(hasProposal(holder));
    await time.settle(cluster.stopNode(holder));
  });

  it('fails only the call that may not wait, and not the waiter behind it', async () => {
    const { cluster, time, first, at, acquire } = await startSharedLock();
    const ttl = durationToWire(30_000);
    await time.settle(acquire(first, { ttl }));
    for (const node of cluster.names) cluster.kill(node);
    await time.advance(40_000);
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    await time.advance(3_000);
    const refused = assert.rejects(acquire(first, { noWait: true }), /unsure of its holder/);
    await time.advance(30);
    const [grant] = await time.settle(Promise.all([acquire(first), refused]), 60_000);
    assert.equal((await time.settle(at(first).release(grant.lease))).released, true);
  });

  for (const slowMs of [0, 20]) {
    it(`is free if only one replica had accepted it, which responds ${slowMs} ms later`, async () => {
      const { cluster, time } = await start();
      const { network } = cluster;
      const create = (node: string, name: string) =>
        time.settle(
          cluster.engine(node).parts.coordinator.writeIf({
            ...{ key: Buffer.from(name), level: 'QUORUM', timeoutMs: 2_000, isExplained: false },
            change: {
              kind: 'write',
              condition: { kind: 'absent' },
              value: textValue(node),
              ttlMs: 10_000,
            },
          }),
        );
      await create('replica0', 'lock:job');
      await time.advance(11_000);
      // The cut follows the promises, so that only the coordinator's own replica accepts.
      const { storage } = cluster.engine('replica0').parts;
      network.delayMs = () => 5;
      const cut = time.sleep(0).then(async () => {
        while (storage.proposals.count === 0) await time.sleep(1);
        for (const node of ['replica1', 'replica2']) cluster.kill(node);
      });
      await assert.rejects(create('replica0', 'lock:job'));
      await cut;
      await time.advance(12_000);
      await time.settle(Promise.all([cluster.boot('replica1'), cluster.boot('replica2')]));
      await time.advance(3_000);
      assert.equal(storage.proposals.count, 1);
      // The first prepare finds the proposal. Later ones are answered by the late timers first.
      let hasFound = false;
      network.delayMs = (from, to) => {
        hasFound ||= cluster.engine('replica1').parts.storage.proposals.count > 0;
        const slow = hasFound ? 'replica0' : 'replica2';
        return 1 + (from === slow || to === slow ? slowMs : 0);
      };
      assert.equal((await create('replica1', 'lock:job')).isApplied, true);
    });
  }
});
