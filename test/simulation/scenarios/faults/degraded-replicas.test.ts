/** Requests must succeed while one replica is reachable but cannot serve them in time. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { QuorateClient } from '../../../../src/client/quorate-client.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { clockAtMs, versionAfter } from '../../../../src/model/version.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

const key = Uint8Array.of(7);

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, mode: 'NONE' });
  const { version } = await cluster.put('replica0', 7, 'old', 'ALL');
  return { cluster, time: cluster.time, version };
}

function congest({ network }: SimulatedCluster, node: string, delayMs: number): void {
  network.delayMs = (...ends) => (ends.includes(node) ? delayMs : 1);
}

async function listValues(client: QuorateClient): Promise<readonly unknown[]> {
  const values: unknown[] = [];
  for await (const { value } of client.list()) values.push(value);
  return values;
}

describe('while the peer links of one node are congested', () => {
  it('a get completes a partial write on a replica whose disk is full', async () => {
    const { cluster, time } = await start();
    cluster.disk('replica1').fileSystem.spaceLevel = 'reserve-only';
    congest(cluster, 'replica2', 700);
    await time.advance(10_000);
    const version = { clock: clockAtMs(cluster.host('replica0').realtimeMs()), node: 'replica0' };
    await cluster.give('replica0', key, { version, value: textValue('partial') });
    const { record } = await cluster.read('replica0', 7, 'QUORUM', 1_000);
    assert.deepEqual(record?.version, version);
  });

  it('a client sends its gets elsewhere after one timeout', async () => {
    const { cluster, time } = await start();
    congest(cluster, 'replica0', 700);
    const client = await time.settle(connectClient(cluster));
    await time.advance(5_000);
    await time.settle(Promise.allSettled([client.increment(8)]));
    for (let second = 0; second < 20; second++) {
      await time.advance(1_000);
      // The congested node would serve ONE promptly, so no hedge hides the client's choice.
      const gets = Array.from({ length: 10 }, () =>
        client.getEntry(key, { consistency: 'ONE', explain: true }),
      );
      for (const { explanation } of await time.settle(Promise.all(gets)))
        assert.match(explanation?.coordinator ?? '', /replica[12]/);
    }
  });

  it('a client sends its lists elsewhere after one timeout', async () => {
    const { cluster, time } = await start();
    congest(cluster, 'replica0', 2_000);
    const client = await time.settle(connectClient(cluster));
    await time.advance(20_000);
    let slowLists = 0;
    for (let count = 0; count < 30; count++) {
      const startMs = time.nowMs;
      await time.settle(Promise.allSettled([listValues(client)]));
      if (time.nowMs - startMs > 1_000) slowLists++;
    }
    assert.equal(slowLists, 1);
    assert.deepEqual(await time.settle(listValues(client)), ['old']);
  });
});

describe('a list', () => {
  it('turns to the other replicas if the local one defers its requests', async () => {
    const { cluster, time } = await start();
    const client = await time.settle(connectClient(cluster, { coordinator: 'replica0' }));
    // A replica defers requests while a full disk keeps it from preparing its new tokens.
    cluster.engine('replica0').parts.replica.handle = () => undefined;
    assert.deepEqual(await time.settle(listValues(client), 5_000), ['old']);
  });

  it('succeeds within a second after a required replica has copied a proposal', async () => {
    const { cluster, time, version } = await start();
    const client = await time.settle(connectClient(cluster, { coordinator: 'replica0' }));
    cluster.kill('replica2');
    const ballot = { clock: version.clock + 1n, node: 'replica2' };
    const origin = { madeAt: ballot.clock, requestId: 'pending', keyAbsentSince: undefined };
    const record = { version: versionAfter(version), value: textValue('proposed'), origin };
    await time.settle(cluster.engine('replica1').parts.storage.propose([{ key, ballot, record }]));
    const { streamer } = cluster.engine('replica0').parts;
    await time.settle(streamer.copyProposals('replica1', TokenSet.of([7])));
    assert.deepEqual(await time.settle(listValues(client), 1_000), ['proposed']);
  });
});
