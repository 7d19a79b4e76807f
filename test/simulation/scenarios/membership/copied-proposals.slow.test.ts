/** A ring change puts the keys of running conditional writes in doubt. Their commits must end that. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatHex } from '../../../../src/base/bytes.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { allTokens } from '../../../../src/model/token-set.ts';
import type { VersionedValue } from '../../../../src/model/versioned-value.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { WatchingClient } from '../../../support/workloads/watching-client.ts';
import { probeBusyRing } from '../../simulator/busy-ring.ts';
import { drawSeeds } from '../../simulator/check-seeds.ts';

const key = Uint8Array.of(7);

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

  for (const moment of ['during', 'after']) {
    it(`reaches a watcher if the commit arrives ${moment} the flush of the copy`, async () => {
      const { cluster, watcher, proposalOf, commit } = await startWatching();
      const proposal = proposalOf(1);
      await cluster.time.settle(cluster.engine('replica2').parts.storage.propose([proposal]));
      const copiers = ['replica0', 'replica1'].map((node) => cluster.engine(node).parts);
      for (const { streamer } of copiers) void streamer.copyProposals('replica2', allTokens);
      const isDue = ({ storage }: (typeof copiers)[number]) =>
        moment === 'after' ? storage.proposals.isDoubted(key) : storage.proposalOf(key);
      await cluster.time.until(() => copiers.every(isDue), 1_000, 1);
      cluster.kill('replica2');
      await commit(['replica0', 'replica1'], proposal.record);
      assert.equal(watcher.seen.get(formatHex(key))?.text, 'proposal 1');
    });
  }
});

describe('the commit of an older proposal than the one in doubt', () => {
  it('reaches a watcher', async () => {
    const { cluster, watcher, proposalOf, commit } = await startWatching();
    const { storage } = cluster.engine('replica0').parts;
    await cluster.time.settle(storage.propose([proposalOf(2)]));
    storage.proposals.doubt(key);
    await cluster.time.settle(storage.propose([proposalOf(1)]));
    await commit(['replica0'], proposalOf(1).record);
    assert.equal(watcher.seen.get(formatHex(key))?.text, 'proposal 1');
  });
});

async function startWatching() {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, flushMs: () => 20 });
  const { version } = await cluster.put('replica0', 7, 'old', 'ALL');
  const watcher = new WatchingClient(cluster, cluster.random, { range: everything, moves: 0 });
  watcher.next = 'replica0';
  void watcher.run();
  await cluster.time.advance(1_000);
  const proposalOf = (number: number) => {
    const origin = { madeAt: version.clock, requestId: `${number}`, keyAbsentSince: undefined };
    const value = textValue(`proposal ${number}`);
    return { key, ballot: version, record: { version: { ...version, number }, value, origin } };
  };
  const commit = async (nodes: readonly string[], record: VersionedValue) => {
    const request = { operation: 'replicate', epoch: cluster.ring.epoch, key, record } as const;
    for (const node of nodes) cluster.engine(node).parts.replica.handle([request], () => undefined);
    await cluster.time.until(
      () => nodes.every((node) => cluster.held(node, 7) !== 'old'),
      1_000,
      1,
    );
    // This flush applies the commit before Paxos repair runs.
    await cluster.put('replica0', 8, 'other');
    await cluster.time.advance(5_000);
    watcher.stop();
  };
  return { cluster, watcher, proposalOf, commit };
}
