/** Server calls that take several steps, and fail after an earlier step may have taken effect. */

import assert from 'node:assert/strict';
import { describe, it, mock } from 'node:test';
import { ChangeRingRequest } from '../../../../generated/quorate/v1/cluster.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { RingProposer } from '../../../../src/server/topology/ring-proposer.ts';
import { ringActions } from '../../../../src/wire/cluster-proto.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { startSharedLock } from '../../../support/workloads/shared-lock.ts';

describe('a ring change', () => {
  async function start() {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    const changeRing = async (planId: string) => {
      const zones = 'replica0=a,replica1=b,replica2=c';
      const request = ChangeRingRequest.fromPartial({ action: ringActions.zone, zones, planId });
      return handlersOf(cluster, 'replica0').changeRing(request, { timeoutMs: 2_000 });
    };
    return { cluster, changeRing, planId: (await changeRing('')).planId };
  }

  it('is not denied when it completes before its proposer learns that it was chosen', async (context) => {
    const { cluster, changeRing, planId } = await start();
    const { propose } = RingProposer.prototype;
    async function inconclusive(this: RingProposer, ...args: Parameters<typeof propose>) {
      await propose.apply(this, args);
      await sleep(cluster.host('replica0'), 5_000);
      return false;
    }
    context.mock.method(RingProposer.prototype, 'propose', inconclusive, { times: 1 });
    const expected = { code: 'INVALID_ARGUMENT', mayHaveApplied: true };
    await assert.rejects(cluster.time.settle(changeRing(planId)), expected);
    assert.equal(cluster.ring.zones.size, 3);
  });

  it('is reported as not applied when its plan is outdated', async () => {
    const { cluster, changeRing } = await start();
    const expected = { details: { field: 'plan_id', mayHaveApplied: false } };
    await assert.rejects(cluster.time.settle(changeRing('outdated')), expected);
  });
});

describe('a cancelled Acquire', () => {
  const query = {
    key: Buffer.from('lock:a'),
    ttlMs: 30_000,
    isFair: true,
    mayWait: true,
    label: '',
    waiterId: undefined,
  };

  it('is unknown if it was forwarded, and leaves no lease behind if the peer then dies', async () => {
    for (let delayMs = 0; delayMs < 8; delayMs++) {
      const { cluster, time, first, second, third, at, acquire, holdWhile } =
        await startSharedLock();
      const cancellation = new AbortController();
      const { locks } = cluster.engine(second).parts;
      const { lease, waiting } = await holdWhile(() =>
        locks.acquire({ ...query, ttlMs: 600_000 }, cancellation.signal).catch((error) => error),
      );
      at(first)
        .release(lease)
        .catch(() => undefined);
      await time.advance(delayMs);
      cancellation.abort();
      const { grant, mayHaveApplied } = await time.settle(waiting, 1);
      if (grant !== undefined) continue;
      assert.equal(mayHaveApplied, true);
      await time.advance(2);
      cluster.kill(first);
      // The first holder's lease of 30 s may have survived its release.
      await time.settle(acquire(third), 35_000);
    }
  });

  it('frees a lease that it was granted too late, although the first release fails', async () => {
    const { cluster, time, first, second, acquire } = await startSharedLock();
    const { coordinator, locks } = cluster.engine(first).parts;
    const cancellation = new AbortController();
    const writes = mock.method(coordinator, 'writeIf').mock;
    writes.mockImplementationOnce(() => Promise.reject(QuorateError.overloaded({})), 1);
    locks.acquire({ ...query, ttlMs: 600_000 }, cancellation.signal).catch(() => undefined);
    await time.until(() => writes.callCount() === 1, 1_000, 1);
    cancellation.abort();
    await time.advance(100);
    assert.equal((await time.settle(acquire(second, { noWait: true }))).acquired, false);
    await time.settle(acquire(second), 3_000);
  });

  for (const isHeld of [true, false]) {
    it(
      isHeld ? 'is not applied behind a holder' : 'is unknown while it writes a lease',
      async () => {
        const { cluster, time, first, acquire } = await startSharedLock();
        if (isHeld) await time.settle(acquire(first));
        else for (const node of cluster.names) cluster.disk(node).fileSystem.slownessMs = 400;
        const cancellation = new AbortController();
        const waiting = cluster.engine(first).parts.locks.acquire(query, cancellation.signal);
        const rejected = assert.rejects(waiting, { code: 'CANCELLED', mayHaveApplied: !isHeld });
        await time.advance(200);
        cancellation.abort();
        await time.settle(rejected);
      },
    );
  }
});
