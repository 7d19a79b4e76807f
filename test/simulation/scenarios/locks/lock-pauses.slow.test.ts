/** How long a free lock stays unclaimed while its nodes respond to pings but do not serve it. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { takeReachedPaths } from '../../../../src/base/rare-paths.ts';
import { isDeparting } from '../../../../src/server/ring/ring-change.ts';
import { durationToWire } from '../../../../src/wire/version-proto.ts';
import type { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { deleteLock, startSharedLock as start } from '../../../support/workloads/shared-lock.ts';

/** A hung disk has this effect once the node must persist a new clock ceiling. */
function hangWrites(cluster: SimulatedCluster, node: string): void {
  cluster.engine(node).parts.coordinator.writeIf = () => new Promise(() => undefined);
}

describe('a forwarded waiter', () => {
  it('returns from a replica whose writes hang, although no release is forwarded', async () => {
    const { cluster, time, first, third, holdWithForwardedWaiter } = await start();
    const { waiting } = await holdWithForwardedWaiter();
    await time.advance(300);
    hangWrites(cluster, first);
    await deleteLock(cluster, third);
    assert.ok((await time.settle(waiting, 1_000))?.acquired);
  });

  for (const skewMs of [-2_000, 2_000]) {
    it(`returns from a replica whose clock is off by ${skewMs} ms`, async () => {
      const { cluster, time, first, third, holdWithForwardedWaiter } = await start();
      const { waiting } = await holdWithForwardedWaiter();
      cluster.host(first).skewMs = skewMs;
      await time.advance(20);
      await deleteLock(cluster, third);
      assert.ok((await time.settle(waiting, 1_000))?.acquired);
    });
  }

  it('passes the tickets of a replica whose writes hang', async () => {
    const { cluster, time, first, second, at, acquire } = await start();
    const { lease } = await time.settle(acquire(second));
    acquire(first).catch(() => undefined);
    await time.advance(100);
    const next = acquire(second);
    await time.advance(100);
    hangWrites(cluster, first);
    await time.settle(Promise.all([next, at(second).release(lease)]), 1_000);
  });

  it('leaves the lock free if it cancels during its grant and the replica then dies', async () => {
    for (const delayMs of [5, 10, 15]) {
      const { cluster, time, first, second, third, acquire, holdWhile, waitAt } = await start();
      const cancel = new AbortController();
      const { waiting } = await holdWhile(() => waitAt(second, cancel.signal));
      await time.advance(60);
      for (const node of cluster.names) cluster.disk(node).fileSystem.slownessMs = 20;
      await deleteLock(cluster, first);
      await time.advance(delayMs);
      cancel.abort();
      await time.advance(4);
      cluster.kill(first);
      assert.equal(await time.settle(waiting), undefined);
      await time.settle(acquire(third), 1_000);
    }
  });

  it('keeps its place if its retry arrives before its cancellation', async () => {
    for (const overlapMs of [0, 3, 50]) {
      const { time, first, second, third, at, acquire, holdWhile } = await start();
      const request = { name: 'a', waiterId: 'retried' };
      const cancel = new AbortController();
      const { lease } = await holdWhile(() => at(second).acquire(request, cancel.signal));
      const later = acquire(third).then(() => 'later');
      await time.advance(300);
      const retry = at(first)
        .acquire(request)
        .then(() => 'retry');
      await time.advance(overlapMs);
      cancel.abort();
      await time.advance(50);
      void at(first).release(lease);
      assert.equal(await time.settle(Promise.race([later, retry])), 'retry');
    }
  });
});

describe('a node that leaves the ring', () => {
  it('removes the tickets of its waiters', async () => {
    const { cluster, time, first, second, at, acquire } = await start({ nodes: 4 });
    const { lease } = await time.settle(acquire(first));
    acquire(second).catch(() => undefined);
    await time.advance(100);
    const next = acquire(first);
    void cluster.leave(first, second);
    await time.until(() => isDeparting(cluster.ring, second), 20_000, 5);
    await time.settle(
      Promise.all([next, time.sleep(30).then(() => at(first).release(lease))]),
      200,
    );
    assert.equal(takeReachedPaths().get('lock: slow peer is avoided'), undefined);
  });
});

describe('a replica of a busy lock', () => {
  it('neither reads nor watches the lock over the network', async (context) => {
    const { cluster, time, first, rateThrough } = await start();
    const { coordinator, watches } = cluster.engine(first).parts;
    const get = context.mock.method(coordinator, 'get');
    const running = rateThrough(cluster.names);
    let watched = -1;
    time.at(time.nowMs + 800, () => {
      watched = watches.count;
    });
    assert.ok((await running) > 10 * get.mock.callCount());
    assert.equal(watched, 0);
  });

  it('forwards a release to the node of the next waiter, which hands the lock over', async () => {
    const { time, first, second, at, acquire } = await start();
    const { lease } = await time.settle(acquire(first));
    const turns = [1, 2, 3].map(() =>
      acquire(second).then((grant) => at(first).release(grant.lease)),
    );
    await time.advance(100);
    await time.settle(Promise.all([at(first).release(lease), ...turns]));
    assert.equal(takeReachedPaths().get('lock: handed to the next waiter'), 2);
  });

  it('notices an expiry, which is not a write', async () => {
    const { time, first, at, acquire } = await start();
    const { lease } = await time.settle(
      at(first).acquire({ name: 'a', ttl: durationToWire(2_000) }),
    );
    const next = acquire(first);
    await time.advance(300);
    for (let count = 0; count < 12; count++) await time.settle(at(first).renew(lease));
    assert.equal(takeReachedPaths().get('lock: watch of a busy lock ends'), 1);
    assert.ok((await time.settle(next, 3_000)).acquired);
  });
});
