/** A ring change puts the keys of running conditional writes in doubt. Their commits must end that. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatHex } from '../../../src/base/bytes.ts';
import { everything } from '../../../src/model/key-range.ts';
import { probeBusyRing } from '../../simulation/busy-ring.ts';
import { drawSeeds } from '../../simulation/check-seeds.ts';
import { SimulatedCluster } from '../../support/simulated-cluster.ts';
import { WatchingClient } from '../../support/workloads/watching-client.ts';

describe('a proposal that is copied just before its commit', () => {
  it('fails no call while three nodes with slow disks become two', async () => {
    const busy = {
      change: 'from 3 to 2 nodes',
      counters: 24,
      roundTripMs: 10,
      flushMs: 50,
    } as const;
    for (const seed of drawSeeds(4)) assert.deepEqual(await probeBusyRing(seed, busy), []);
  });

  it('reaches a watcher, even if every replica has the key in doubt', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 2, isDurable: true });
    const { random, time } = cluster;
    const key = Uint8Array.of(7);
    await cluster.put('replica0', 7, '1');
    const watcher = new WatchingClient(cluster, random, { range: everything, moves: 0 });
    void watcher.run();
    await time.advance(1_000);
    for (const node of cluster.names) {
      const { storage } = cluster.engine(node).parts;
      const propose = storage.propose.bind(storage);
      storage.propose = (...args) => propose(...args).then(() => storage.proposals.doubt(key));
    }
    const request = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
    const { coordinator } = cluster.engine('replica0').parts;
    await time.settle(coordinator.writeIf({ ...request, change: { kind: 'add', by: 1n } }));
    // This flush applies the commit before Paxos repair runs.
    await cluster.put('replica0', 8, 'other');
    await time.advance(5_000);
    watcher.stop();
    assert.equal(watcher.seen.get(formatHex(key))?.text, '2');
  });
});
