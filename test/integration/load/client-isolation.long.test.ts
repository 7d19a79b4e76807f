/** Heavy use of one kind of call must not fail a client's other calls. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { QuorateClient } from '../../../src/client/index.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { isLockLoadSound, LockLoad } from './lock-load.ts';

const inParallel = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

describe('a client', () => {
  let cluster: TestCluster;
  let client: QuorateClient;

  before(async () => {
    cluster = await TestCluster.start({ nodes: 1 });
    client = await cluster.connect({ timeoutMs: 30_000 });
  });
  after(() => cluster.stop());

  it("abandons more streams than HTTP/2's reset limit while a watch and puts continue", async () => {
    const bystander = client.watch({ key: 'done' })[Symbol.asyncIterator]();
    await bystander.next();
    await inParallel(20, async (worker) => {
      for (let round = 0; round < 90; round++) {
        for await (const _ of client.watch({ key: 'abandoned' })) break;
        await client.put(worker, round);
      }
    });
    await client.put('done', 'yes');
    assert.equal((await bystander.next()).value.value, 'yes');
    await bystander.return?.();
  });

  it('shares 13 locks fairly among 100 workers while unrelated calls succeed', async () => {
    const clients = [client, await cluster.connect({ timeoutMs: 30_000 })];
    const options = { clients, workers: 100, locks: 13, signal: AbortSignal.timeout(3_000) };
    const result = await new LockLoad(new SystemClock(), options).run();
    assert.ok(isLockLoadSound(result, 100 / 13), JSON.stringify(result));
    assert.ok(result.workerTurnsMin > 0 && result.unrelatedCalls > 0);
  });

  it('contends for a lock whose name leaves no space for a queue key', async () => {
    const served = await inParallel(3, (index) => client.lock('x'.repeat(1_019), () => index));
    assert.deepEqual(served, [0, 1, 2]);
  });

  it('holds more watches than one connection allows', async () => {
    const watches = await inParallel(300, async () => {
      const changes = client.watch({ key: 'shared' })[Symbol.asyncIterator]();
      await changes.next();
      return changes;
    });
    await client.put('shared', 'seen');
    for (const changes of watches) {
      assert.equal((await changes.next()).value.value, 'seen');
      await changes.return?.();
    }
  });

  it("sends a burst of unary puts larger than a node's request quota", async () => {
    const unary = await cluster.connect({ timeoutMs: 30_000, pipelining: false });
    const value = new Uint8Array(1_000_000);
    const written = await inParallel(100, () => unary.put('large', value));
    assert.equal(new Set(written.map(({ version }) => version)).size, 100);
  });
});
