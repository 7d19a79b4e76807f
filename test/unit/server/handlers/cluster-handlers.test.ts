import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { summarizeHealth } from '../../../../src/server/status/health-summary.ts';
import { clusterFromWire } from '../../../../src/wire/cluster-proto.ts';
import { handlersOf } from '../../../support/cluster/cluster-handlers.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

/** Calls DescribeCluster on a node of a simulated cluster. */
async function describeCluster(cluster: SimulatedCluster, node: string) {
  const { describeCluster: ask } = handlersOf(cluster, node);
  return clusterFromWire(await ask({}, { timeoutMs: 1_000 }));
}

const allIsWell = {
  tone: 'good',
  state: 'All is well',
  effect: 'any one node may fail',
};

describe('DescribeCluster', () => {
  it('reports rebuild progress until the rebuild completes', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    await cluster.put('replica0', 7, 'x', 'ALL');
    assert.equal((await describeCluster(cluster, 'replica0')).rebuild, undefined);
    cluster.kill('replica0');
    cluster.wipe('replica0');
    await cluster.time.settle(cluster.boot('replica0'));
    const { rebuild } = await describeCluster(cluster, 'replica0');
    assert.deepEqual(rebuild, { sources: 3, sourcesDone: 0, keysCopied: 0 });
    // Nothing is copied before the ring is confirmed, which needs replica 3.
    await cluster.time.until(() => !cluster.engine('replica0').parts.ring.isUncertain, 5_000, 10);
    cluster.network.isolate('replica3');
    await cluster.time.advance(35_000);
    const later = await describeCluster(cluster, 'replica0');
    assert.deepEqual(later.rebuild, { sources: 3, sourcesDone: 2, keysCopied: 1 });
    cluster.network.heal();
    await cluster.time.advance(10_000);
    assert.equal((await describeCluster(cluster, 'replica0')).rebuild, undefined);
  });

  it('reports replica placement and the total hints for a node that is down', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    const ranges = (await describeCluster(cluster, 'replica1')).tokenRanges;
    assert.deepEqual(ranges[0], {
      first: 0,
      last: 63,
      preferenceList: ['replica0', 'replica1', 'replica2'],
      next: [],
    });
    assert.equal(ranges.length, 4);
    cluster.kill('replica2');
    await cluster.time.advance(3_000);
    await cluster.put('replica0', 7, 'x', 'QUORUM');
    await cluster.put('replica1', 8, 'x', 'QUORUM');
    await cluster.put('replica1', 9, 'x', 'QUORUM');
    await cluster.time.advance(1_000);
    const seen = await describeCluster(cluster, 'replica3');
    const { liveness, missedWrites, hintsWaiting, takesWrites } = seen.nodes[2] ?? {};
    assert.deepEqual(
      { liveness, missedWrites, hintsWaiting, takesWrites },
      {
        liveness: 'down',
        missedWrites: 3,
        hintsWaiting: 0,
        takesWrites: false,
      },
    );
    assert.equal(seen.nodes[1]?.entries, 3);
    assert.equal(summarizeHealth(seen).state, 'replica2 is down');

    await cluster.time.settle(cluster.boot('replica2'));
    await cluster.time.advance(10_000);
    for (const node of cluster.names) {
      const later = await describeCluster(cluster, node);
      assert.deepEqual(summarizeHealth(later), allIsWell, `as ${node} sees it`);
    }
  });

  it('aggregates the size and age of the repair backlog across nodes', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    for (const key of [7, 8, 70, 71]) await cluster.put('replica0', key, 'x', 'ALL');
    await cluster.time.advance(1_000);
    const backlogOf = async (node: string) => {
      const { nodes } = await describeCluster(cluster, 'replica3');
      const { mayLack, mayLackSinceMs } = nodes.find(({ name }) => name === node) ?? {};
      return { mayLack, mayLackSinceMs: mayLackSinceMs && Math.floor(mayLackSinceMs) };
    };
    assert.deepEqual(await backlogOf('replica1'), { mayLack: 0, mayLackSinceMs: undefined });
    const markedMs = Math.floor(cluster.host('replica0').realtimeMs());
    cluster.kill('replica1');
    // Half of its tokens are dirty, so the estimate is half of its four keys.
    const { backlog, ring } = cluster.engine('replica0').parts;
    const held = ring.current.tokensHeld('replica1').tokens();
    await cluster.time.settle(
      backlog.dirty.mark('replica1', TokenSet.of(held.filter((_, index) => index % 2 === 0))),
    );
    await cluster.time.advance(3_000);
    assert.deepEqual(await backlogOf('replica1'), { mayLack: 2, mayLackSinceMs: markedMs });
    await cluster.time.settle(cluster.boot('replica1'));
    await cluster.time.advance(20_000);
    assert.deepEqual(await backlogOf('replica1'), { mayLack: 0, mayLackSinceMs: undefined });
  });

  it('reports the number of corrupt keys and the time of the last scrub', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true, scrubPassMs: 5_000 });
    await cluster.put('replica0', 7, 'x', 'ALL');
    const before = await describeCluster(cluster, 'replica0');
    assert.deepEqual([before.damagedKeys, before.lastScrubTimeMs], [0, undefined]);
    await cluster.time.advance(20_000);
    cluster.disk('replica0').flipRecord(Uint8Array.of(7), 1);
    await cluster.time.advance(20_000);
    const after = await describeCluster(cluster, 'replica0');
    assert.equal(after.damagedKeys, 1);
    const scrubbedAgoMs = cluster.host('replica0').realtimeMs() - (after.lastScrubTimeMs ?? 0);
    assert.ok(scrubbedAgoMs >= 0 && scrubbedAgoMs <= 10_000, `${scrubbedAgoMs} ms ago`);
  });
});
