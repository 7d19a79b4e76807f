/** One lock whose callers use every node. Its first replica serves the forwarded calls. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodeFaults } from '../../../support/cluster/node-faults.ts';
import { startSharedLock as start } from '../../../support/workloads/shared-lock.ts';

describe('a contended lock', () => {
  it('keeps 60% of its rate through one node when calls go to every node', async () => {
    const { cluster, first, rateThrough } = await start();
    const [spread, single] = [await rateThrough(cluster.names), await rateThrough([first])];
    assert.ok(spread >= 0.6 * single, `${spread} against ${single} grants`);
  });

  it('keeps 70% of its rate at ten times the callers that saturate it', async () => {
    const { cluster, rateThrough } = await start();
    const [few, many] = [await rateThrough(cluster.names, 6), await rateThrough(cluster.names, 60)];
    assert.ok(many >= 0.7 * few, `${many} against ${few} grants`);
  });

  it('is served by the other nodes while the disk of its first replica hangs', async () => {
    // Each advisory lease that the hung node takes stalls its key for a second. Whether it takes one
    // depends on the step of the handoff at which the disk hangs.
    for (const hangsAfterMs of [10, 12, 16]) {
      const { cluster, time, first, second, third, rateThrough } = await start();
      const healthy = await rateThrough([second, third], 4);
      const running = rateThrough([second, third], 4, 4_500);
      time.at(time.nowMs + hangsAfterMs, () => {
        cluster.disk(first).fileSystem.slownessMs = 60_000;
      });
      assert.ok((await running) > healthy);
    }
  });

  it('is not left without a holder by a forwarding node that stops', async () => {
    for (let delayMs = 0; delayMs < 9; delayMs++) {
      const { cluster, time, first, second, third, at, acquire, holdWhile, waitAt } = await start();
      const { lease, waiting } = await holdWhile(() => waitAt(second));
      void at(first).release(lease);
      await time.advance(delayMs);
      await time.settle(cluster.stopNode(second));
      if ((await waiting) === undefined) await time.settle(acquire(third), 500);
    }
  });

  it('stays with the caller that received a forwarded grant', async () => {
    const { time, first, third, at, holdWithForwardedWaiter } = await start();
    const { lease, waiting } = await holdWithForwardedWaiter();
    const [grant] = await time.settle(Promise.all([waiting, at(first).release(lease)]));
    await time.advance(4_000);
    assert.equal((await time.settle(at(third).renew(grant?.lease ?? ''))).held, true);
  });

  for (const [name, fail] of Object.entries(nodeFaults)) {
    it(`reaches a forwarded waiter within a second if its first replica ${name} during the handoff`, async () => {
      for (let delayMs = 0; delayMs < 9; delayMs++) {
        const { cluster, time, first, third, at, holdWithForwardedWaiter } = await start();
        const { lease, waiting } = await holdWithForwardedWaiter();
        const released = at(third).release(lease);
        await time.advance(delayMs);
        fail(cluster, first);
        const [grant, outcome] = await time.settle(Promise.all([waiting, released]), 1_000);
        assert.equal(outcome.released, true);
        cluster.host(first).resume();
        cluster.network.heal();
        await time.advance(3_000);
        assert.equal((await time.settle(at(third).renew(grant?.lease ?? ''))).held, true);
      }
    });

    it(`passes over a forwarded waiter whose node ${name}`, async () => {
      const { cluster, time, first, second, third, at, acquire, holdWithForwardedWaiter } =
        await start();
      const { lease } = await holdWithForwardedWaiter();
      const next = acquire(third);
      await time.advance(20);
      fail(cluster, second);
      await time.settle(Promise.all([next, at(first).release(lease)]), 700);
    });

    it(`is not reserved by the ticket of a node that ${name}`, async () => {
      const { cluster, time, first, second, third, at, acquire } = await start();
      const { lease } = await time.settle(acquire(first));
      acquire(second).catch(() => undefined);
      await time.advance(100);
      const next = acquire(third);
      await time.advance(100);
      fail(cluster, second);
      await time.settle(Promise.all([next, at(first).release(lease)]), 700);
    });
  }

  it('is left free by a forwarded waiter that cancels at any moment before its grant', async () => {
    const outcomes = new Set<boolean>();
    for (let delayMs = 0; delayMs < 9; delayMs++) {
      const { time, first, second, third, at, acquire, holdWhile, waitAt } = await start();
      const cancel = new AbortController();
      const { lease, waiting } = await holdWhile(() => waitAt(second, cancel.signal));
      void at(first).release(lease);
      await time.advance(delayMs);
      cancel.abort();
      const isGranted = (await time.settle(waiting)) !== undefined;
      outcomes.add(isGranted);
      if (!isGranted) await time.settle(acquire(third), 500);
    }
    assert.equal(outcomes.size, 2);
  });

  it('keeps the place of a waiter whose forwarded call ends after ten seconds', async () => {
    const { time, first, third, at, acquire, holdWithForwardedWaiter } = await start();
    const { lease, waiting } = await holdWithForwardedWaiter();
    await time.advance(5_000);
    const later = acquire(third).then(() => 'later');
    await time.advance(7_000);
    void at(first).release(lease);
    assert.equal(await time.settle(Promise.race([later, waiting.then(() => 'first')])), 'first');
  });
});
