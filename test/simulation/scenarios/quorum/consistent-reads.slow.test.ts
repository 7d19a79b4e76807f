import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { text } from '../../../../src/client/keys/codec.ts';
import type { Key } from '../../../../src/client/keys/key-view.ts';
import { getConsistent } from '../../../../src/client/keys/many-keys.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

async function start() {
  const cluster = await SimulatedCluster.start({
    nodes: 3,
    isDurable: true,
    tombstoneAgeMs: 31_000,
  });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  /** Reads a and b, one get at a time, and runs each step before the get with its index. */
  const readAround = (steps: Record<number, () => Promise<unknown>>) => {
    let gets = 0;
    let last: Promise<unknown> = Promise.resolve();
    const getEntry = (key: Key) => {
      const entry = last.then(steps[gets++]).then(() => client.getEntry(key));
      last = entry;
      return entry;
    };
    const options = { consistency: 'QUORUM', timeoutMs: 10_000_000 } as const;
    const read = getConsistent(cluster.host('replica0'), { getEntry }, ['a', 'b'], options);
    return time.settle(read, options.timeoutMs);
  };
  return { cluster, time, client, readAround };
}

describe('a consistent getMany', () => {
  for (const isCollected of [false, true]) {
    it(`notices a key that was created and deleted, ${isCollected ? 'after' : 'before'} GC`, async () => {
      const { cluster, time, client, readAround } = await start();
      const isStored = (key: string) =>
        cluster.engine('replica0').parts.storage.get(Buffer.from(key)) !== undefined;
      // One key always exists, but each of the first four gets finds its own key absent.
      const move = (from: string, to: string) => async () => {
        await client.put(to, 1);
        await client.delete(from);
        while (isCollected && isStored(from)) await time.sleep(1_000);
      };
      await time.settle(client.put('b', 1));
      const steps = { 1: move('b', 'a'), 2: move('a', 'b'), 3: move('b', 'a') };
      assert.deepEqual(await readAround(steps), [1, undefined]);
    });
  }

  it('notices a value that expires between the rounds', async () => {
    const { time, client, readAround } = await start();
    await time.settle(client.put('a', 1, { ttlMs: 1_000 }));
    await time.settle(client.put('b', 1, { ttlMs: 1_000 }));
    assert.deepEqual(await readAround({ 3: () => time.sleep(2_000) }), [undefined, undefined]);
  });

  it('never shows a later write without an earlier one', async () => {
    const { cluster, time, client } = await start();
    cluster.network.delayMs = () => 1 + cluster.random.below(30);
    const view = client.view(text, { prefix: 'p:', consistency: 'ONE', timeoutMs: 20_000 });
    let isWriting = true;
    const write = async () => {
      for (let count = 1; count <= 100; count++) {
        for (const key of ['p:a', 'p:b']) await client.put(key, String(count));
      }
      isWriting = false;
    };
    const read = async () => {
      while (isWriting) {
        const [a = 0, b = 0] = await view.getMany(['a', 'b'], { consistent: true });
        assert.ok([0, 1].includes(Number(a) - Number(b)), `${a} and ${b}`);
      }
    };
    await time.settle(Promise.all([write(), read(), read(), read()]));
  });

  it('times out with a clear error while a key keeps changing', async () => {
    const { cluster, time, client } = await start();
    cluster.network.delayMs = () => 10;
    for (let atMs = 0; atMs < 600; atMs += 2) {
      time.at(time.nowMs + atMs, () => void client.put('a', atMs));
    }
    await time.advance(100);
    const startMs = time.nowMs;
    const read = client.getMany(['a', 'b'], { consistent: true, timeoutMs: 300 });
    await assert.rejects(time.settle(read), { code: 'READ_TIMEOUT', message: /keys changed/ });
    assert.ok(time.nowMs - startMs <= 320);
  });

  it('rejects a weak consistency level', async () => {
    const { client } = await start();
    const read = client.getMany(['a', 'b'], { consistent: true, consistency: 'ONE' });
    await assert.rejects(read, { code: 'INVALID_CONSISTENCY' });
  });
});
