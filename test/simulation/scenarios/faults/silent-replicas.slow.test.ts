import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import type { ConsistencyLevel } from '../../../../src/model/consistency-level.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { hashPartitioner } from '../../../../src/model/partitioner.ts';
import { failedReply } from '../../../../src/server/protocol/replica-messages.ts';
import { testSeed } from '../../../support/seed.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { SeededRandom } from '../../../support/simulated-time.ts';
import { WatchingClient } from '../../../support/workloads/watching-client.ts';

/** The failure detector needs about 300 ms, whereas a slice times out after 2 s. */
const promptMs = 400;

/** A cluster in which replica0 prefers replica1 to all other peers. */
async function clusterWith(keys: number, nodes = 3): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ nodes, partitioner: hashPartitioner });
  const { coordinator } = cluster.engine('replica0').parts;
  const put = {
    value: textValue('x'),
    level: 'ALL',
    timeoutMs: 2_000,
    isExplained: false,
  } as const;
  const puts = Array.from({ length: keys }, (_, index) =>
    coordinator.write({ ...put, key: encodeText(`key${index}`) }),
  );
  await cluster.time.settle(Promise.all(puts));
  cluster.network.delayMs = (from, to) => ([from, to].includes('replica1') ? 1 : 2);
  await cluster.time.advance(1_000);
  return cluster;
}

/** Lists all keys through replica0. `onPage` runs after each page. */
async function list(
  cluster: SimulatedCluster,
  level: ConsistencyLevel = 'QUORUM',
  onPage: () => void = () => undefined,
): Promise<{ keys: number; tookMs: number }> {
  const query = { range: everything, limit: undefined, isKeysOnly: false, isReverse: false, level };
  const beganMs = cluster.time.nowMs;
  const count = async () => {
    let keys = 0;
    for await (const page of cluster.engine('replica0').parts.coordinator.list(query)) {
      keys += page.length;
      onPage();
    }
    return { keys, tookMs: cluster.time.nowMs - beganMs };
  };
  return cluster.time.settle(count());
}

/** Records the peers that replica0 asks for slices, and delays their replies. */
function recordSlices(cluster: SimulatedCluster, delayMs = 0): readonly string[] {
  const asked: string[] = [];
  for (const node of cluster.names.slice(1)) {
    const client = cluster.engine('replica0').parts.replicas.clientOf(node);
    const send = client.send.bind(client);
    client.send = (request, deadlineMs, onReply, urgency) => {
      if (request.operation !== 'read-slice') return send(request, deadlineMs, onReply, urgency);
      asked.push(node);
      send(request, deadlineMs, (reply) =>
        cluster.host('replica0').schedule(delayMs, () => onReply(reply)),
      );
    };
  }
  return asked;
}

describe('a list whose replica falls silent', () => {
  for (const [nodes, level] of [
    [3, 'QUORUM'],
    [7, 'QUORUM'],
    [7, 'ONE'],
  ] as const) {
    it(`turns to another replica promptly at ${level} on ${nodes} nodes`, async () => {
      const cluster = await clusterWith(50, nodes);
      const asked = recordSlices(cluster);
      cluster.network.isolate('replica1');
      const { keys, tookMs } = await list(cluster, level);
      assert.equal(keys, 50);
      assert.ok(asked.includes('replica1') && tookMs < promptMs, `${asked} took ${tookMs} ms`);
    });
  }

  it('turns to another replica in the middle of a range, and waits only once', async () => {
    const cluster = await clusterWith(4_500);
    const { keys, tookMs } = await list(cluster, 'QUORUM', () => cluster.host('replica1').pause());
    assert.equal(keys, 4_500);
    assert.ok(tookMs < promptMs, `took ${tookMs} ms`);
  });

  it('does not delay the lists that follow', async () => {
    const cluster = await clusterWith(5);
    cluster.network.isolate('replica1');
    await list(cluster);
    assert.ok((await list(cluster)).tookMs < 20);
  });

  it('keeps waiting for a paused replica that no other can replace', async () => {
    const cluster = await clusterWith(5);
    const asked = recordSlices(cluster);
    cluster.kill('replica2');
    cluster.host('replica1').pause();
    cluster.host('replica0').schedule(1_000, () => cluster.host('replica1').resume());
    assert.equal((await list(cluster)).keys, 5);
    assert.deepEqual(asked, ['replica1']);
  });

  it('returns to a replica that only paused if its substitute fails', async () => {
    const cluster = await clusterWith(5);
    cluster.network.delayMs = (from, to) => ([from, to].includes('replica2') ? 1 : 2);
    await cluster.time.advance(1_000);
    const failing = cluster.engine('replica0').parts.replicas.clientOf('replica1');
    failing.send = (_request, _deadlineMs, onReply) => onReply(failedReply);
    cluster.host('replica2').pause();
    cluster.host('replica0').schedule(promptMs, () => cluster.host('replica2').resume());
    assert.equal((await list(cluster)).keys, 5);
  });

  it('turns to a replica that resumes while the list waits', async () => {
    const cluster = await clusterWith(5);
    cluster.host('replica2').pause();
    await cluster.time.advance(600);
    cluster.network.isolate('replica1');
    cluster.host('replica0').schedule(500, () => cluster.host('replica2').resume());
    const { keys, tookMs } = await list(cluster);
    assert.equal(keys, 5);
    assert.ok(tookMs < 500 + promptMs, `took ${tookMs} ms`);
  });
});

describe('a list on a slow but healthy cluster', () => {
  it('reads each page once from replicas that are slow to scan', async () => {
    const cluster = await clusterWith(2_500);
    const asked = recordSlices(cluster, 1_000);
    assert.equal((await list(cluster)).keys, 2_500);
    assert.deepEqual(asked, ['replica1', 'replica1', 'replica1']);
  });

  it('reads each page once over links with a round trip of 600 ms', async () => {
    const cluster = await clusterWith(2_500);
    cluster.network.delayMs = () => 300;
    await cluster.time.advance(3_000);
    const asked = recordSlices(cluster);
    assert.equal((await list(cluster)).keys, 2_500);
    assert.equal(asked.length, 3);
  });
});

describe('a new watch whose replica falls silent', () => {
  for (const afterMs of [0, 4, 8, 16]) {
    it(`sends the current keys promptly if that happens after ${afterMs} ms`, async () => {
      const cluster = await clusterWith(2_500);
      const client = new WatchingClient(cluster, new SeededRandom(testSeed), { range: everything });
      client.next = 'replica0';
      const beganMs = cluster.time.nowMs;
      cluster.host('replica0').schedule(afterMs, () => cluster.network.isolate('replica1'));
      void client.run();
      await cluster.time.until(() => client.isCurrent);
      const tookMs = cluster.time.nowMs - beganMs;
      assert.deepEqual(client.problems, []);
      assert.ok(tookMs < promptMs + 100, `took ${tookMs} ms`);
    });
  }
});
