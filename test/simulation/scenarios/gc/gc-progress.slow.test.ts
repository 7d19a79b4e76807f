import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { refused } from '../../../../src/server/protocol/replica-messages.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import {
  SimulatedCluster,
  type SimulatedClusterOptions,
} from '../../../support/simulated-cluster.ts';
import { statusOf } from '../../../support/simulated-connection.ts';

/** Key 7 is replicated on nodes 0, 1 and 2 of the four. */
const holders = ['replica0', 'replica1', 'replica2'];

async function start(options: SimulatedClusterOptions = {}) {
  const gcTiming = { ageMsMin: 5_000, pollMs: 500 };
  const cluster = await SimulatedCluster.start({
    isDurable: true,
    tombstoneAgeMs: 5_000,
    gcTiming,
    ...options,
  });
  const { time } = cluster;
  const stored = (node: string) => cluster.engine(node).parts.storage.entryCount();
  const untilStored = (count: number) =>
    time.until(() => holders.every((node) => stored(node) === count), 40_000, 200);
  const warnings = async (node = 'replica3') =>
    (await time.settle(statusOf(cluster, node))).warnings.join('\n');
  return { cluster, time, untilStored, warnings };
}

describe('tombstone GC', () => {
  it('runs while another node is down, whose hints then revive nothing', async () => {
    const { cluster, time, untilStored } = await start();
    cluster.network.cut('replica3', 'replica2');
    await cluster.put('replica3', 7, 'old');
    await time.advance(4_000);
    assert.equal(cluster.hints('replica3', 'replica2'), 1);
    cluster.kill('replica3');
    cluster.network.heal();
    await cluster.delete('replica0', 7, 'ALL');
    await untilStored(0);
    await time.settle(cluster.boot('replica3'));
    await time.until(() => cluster.owesNothing(), 60_000, 200);
    assert.equal(cluster.held('replica2', 7), undefined);
    assert.equal(await cluster.get('replica3', 7, 'ALL'), undefined);
  });

  it('does not block creates for a link that becomes slow during the copy step', async () => {
    const { cluster, time, untilStored } = await start();
    const { gcParticipant, gcThresholds } = cluster.engine('replica1').parts;
    await cluster.delete('replica0', 7, 'ALL');
    await time.until(() => gcParticipant.trackedBelow(7) > 0n, 40_000, 1);
    await time.advance(20);
    cluster.network.delayMs = (from, to) => ([from, to].includes('replica2') ? 600 : 1);
    for (let step = 0; step < 200; step++) {
      await time.advance(100);
      assert.ok(!gcThresholds.isRoundPending(7), 'the round has closed');
    }
    cluster.network.delayMs = () => 1;
    await untilStored(0);
  });

  it("does not hide a delete from a paused node's watch", async () => {
    const { cluster, time, untilStored } = await start();
    const client = await time.settle(connectClient(cluster, { coordinator: 'replica3' }));
    await cluster.put('replica0', 33, 'old', 'ALL');
    const mirror = client.mirror('!');
    await time.settle(mirror.ready);
    assert.equal(mirror.get('!'), 'old');
    cluster.host('replica3').pause();
    // The pending polls end before the delete.
    await time.advance(5_500);
    await cluster.delete('replica0', 33, 'ALL');
    await untilStored(0);
    cluster.host('replica3').resume();
    await time.until(() => mirror.get('!') === undefined, 10_000, 100);
  });

  it('collects every token but that of a running lease', async () => {
    const { cluster, time, untilStored, warnings } = await start({
      nodes: 3,
      partitioner: hashPartitioner,
    });
    const client = await time.settle(connectClient(cluster));
    await time.settle(client.put('lock:a', 'x', { ifAbsent: true, ttlMs: 600_000 }));
    await time.settle(Promise.all(Array.from({ length: 256 }, (_, key) => client.delete(key))));
    time.wallOffsetMs = 3_600_000;
    await untilStored(2);
    assert.equal(
      cluster.gcThresholdOf('replica0', hashPartitioner.tokenOf(encodeText('lock:a'))),
      0n,
    );
    await time.advance(8_000);
    assert.match(await warnings('replica0'), /GC is overdue.*expired lock/);
  });

  for (const step of ['gc-join', 'gc-open', 'gc-settle', 'gc-prepare']) {
    it(`ends a round whose ${step} fails`, async (context) => {
      const { cluster, time, warnings } = await start();
      const { gcParticipant } = cluster.engine('replica2').parts;
      const handle = gcParticipant.handle.bind(gcParticipant);
      const steps: string[] = [];
      context.mock.method(
        gcParticipant,
        'handle',
        async (request: Parameters<typeof handle>[0]) => {
          if (request.operation !== 'gc-list') steps.push(request.operation);
          return request.operation === step ? refused('not-now') : handle(request);
        },
      );
      await cluster.delete('replica0', 7);
      await time.advance(15_000);
      assert.equal(steps[steps.indexOf(step) + 1], 'gc-end');
      assert.match(await warnings(), /GC is overdue.*replica2 did not complete/);
    });
  }
});

describe('overdue GC appears in the status of every node', () => {
  for (const down of ['replica0', 'replica2']) {
    it(`until ${down} is back`, async () => {
      const { cluster, time, untilStored, warnings } = await start();
      await cluster.delete('replica0', 7, 'ALL');
      cluster.kill(down);
      await time.advance(8_000);
      assert.equal(await warnings(), '');
      await time.advance(7_000);
      assert.match(
        await warnings(),
        new RegExp(`^tombstone GC is overdue.*${down} is down; start.*$`),
      );
      const { gcOverdueMs = 0 } = cluster.engine('replica1').parts.healthMonitor.report();
      assert.ok(gcOverdueMs > 8_000 && gcOverdueMs < 11_000, `${gcOverdueMs}`);
      await time.settle(cluster.boot(down));
      await untilStored(0);
      await time.advance(3_000);
      assert.equal(await warnings(), '');
    });
  }

  it('and names corrupt records', async () => {
    const { cluster, time, warnings } = await start();
    const key = Uint8Array.of(8);
    await cluster.put('replica0', 8, 'x', 'ALL');
    await time.advance(5_000);
    const client = await time.settle(connectClient(cluster));
    await time.settle(client.delete(Uint8Array.of(8, 1)));
    cluster.disk('replica1').flipRecord(key, 1);
    assert.throws(() => cluster.engine('replica1').parts.storage.get(key));
    await time.advance(15_000);
    assert.match(await warnings(), /GC is overdue.*replica1 has corrupt records/);
  });

  it('and names a leader that starts no round', async () => {
    const { cluster, time, warnings } = await start();
    await time.settle(cluster.engine('replica0').parts.tombstoneGc.stop());
    await cluster.delete('replica0', 7, 'ALL');
    await time.advance(25_000);
    assert.match(await warnings(), /GC is overdue.*replica0 has not completed a round/);
  });

  it('and names a slow disk', async () => {
    const { cluster, time, warnings } = await start();
    await cluster.delete('replica0', 7, 'ALL');
    cluster.disk('replica1').fileSystem.slownessMs = 300;
    await time.advance(15_000);
    assert.match(await warnings(), /GC is overdue.*disk or link of replica1 is too slow/);
  });
});
