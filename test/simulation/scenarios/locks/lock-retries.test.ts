import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const [first = '', second = ''] = cluster.replicasOf(encodeText('lock:a'));
  const locks = new SimulatedConnection(cluster, second);
  await locks.connect();
  const isFree = async () => (await locks.acquire({ name: 'a', noWait: true })).acquired;
  return { cluster, time: cluster.time, firstReplica: cluster.host(first), locks, isFree };
}

describe('a lock that a retry has acquired', () => {
  it('survives the late release of an earlier grant with the same waiter ID', async () => {
    const { time, locks, isFree } = await start();
    const request = { name: 'a', waiterId: 'waiter' };
    const earlier = await time.settle(locks.acquire(request));
    await time.settle(locks.release(earlier.lease));
    assert.ok((await time.settle(locks.acquire(request))).acquired);
    await time.settle(locks.release(earlier.lease));
    assert.equal(await time.settle(isFree()), false);
  });

  it('excludes others after its create has failed over from a frozen node', async () => {
    // The node freezes at each step of the call in turn.
    for (let delayMs = 0; delayMs < 8; delayMs++) {
      const { cluster, time, firstReplica, isFree } = await start();
      const client = await time.settle(connectClient(cluster));
      await time.advance(100);
      const wasFree = client.lock('a', () => time.sleep(500).then(isFree));
      await time.advance(delayMs);
      firstReplica.pause();
      assert.equal(await time.settle(wasFree), false, `frozen after ${delayMs} ms`);
    }
  });
});
