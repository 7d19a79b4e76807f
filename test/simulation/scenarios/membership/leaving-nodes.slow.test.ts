import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ChangeRingRequest } from '../../../../generated/quorate/v1/cluster.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { areTokensSettled, resumeChange } from '../../../../src/server/ring/ring-change.ts';
import { ringActions } from '../../../../src/wire/cluster-proto.ts';
import { declareLost } from '../../../support/cluster/declare-lost.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';

const keys = Array.from({ length: 32 }, (_, index) => index * 8);

async function filled(nodes: number): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ nodes, isDurable: true });
  for (const key of keys) await cluster.put('replica0', key, `value of ${key}`);
  return cluster;
}

const hasLeft = (cluster: SimulatedCluster, node: string) =>
  cluster.ring.change === undefined && !cluster.ring.nodes.includes(node);

/** Asserts that each key is stored on exactly its replicas. */
async function checkKeys(cluster: SimulatedCluster): Promise<void> {
  const { names, ring, time } = cluster;
  await time.until(() => cluster.isRingSettled(), 60_000, 100);
  for (const key of keys) {
    assert.equal(await cluster.get('replica0', key), `value of ${key}`);
    const holders = names.filter((node) => cluster.isUp(node) && cluster.held(node, key));
    assert.deepEqual(holders.sort(), [...cluster.replicasOf(Uint8Array.of(key))].sort());
    assert.equal(holders.length, Math.min(3, ring.nodes.length));
  }
}

describe('a node that leaves the ring', () => {
  it('hands off its data, until only one node remains', async () => {
    const cluster = await filled(4);
    const { time } = cluster;
    for (const node of ['replica2', 'replica3', 'replica1']) {
      await time.settle(cluster.leave('replica0', node));
      await time.until(() => hasLeft(cluster, node), 120_000, 100);
      assert.deepEqual(cluster.engine(node).parts.storage.keys(everything, 1), []);
      await checkKeys(cluster);
      await time.settle(cluster.stopNode(node));
    }
    assert.deepEqual(cluster.ring.nodes, ['replica0']);
  });

  it('stays until it has handed off unreplicated writes and delivered its hints', async () => {
    const cluster = await filled(5);
    const { time } = cluster;
    // Key 101 is held by replicas 1, 2 and 3. This write at ONE has reached replica 2 alone.
    const clock = clockAtMs(Math.floor(cluster.host('replica2').realtimeMs()));
    const record = { version: { clock, node: 'replica2' }, value: textValue('mine') };
    await cluster.give('replica2', Uint8Array.of(101), record);
    await time.settle(cluster.leave('replica0', 'replica2'));
    const { backlog, storage } = cluster.engine('replica2').parts;
    await time.until(() => storage.entryCount() === 0, 60_000, 10);
    backlog.hints.keep('replica4', Uint8Array.of(240), record);
    cluster.network.cut('replica2', 'replica4');
    await time.advance(30_000);
    assert.ok(!hasLeft(cluster, 'replica2'), 'it keeps a write for replica 4');
    cluster.network.heal();
    await time.until(() => hasLeft(cluster, 'replica2'), 60_000, 100);
    assert.equal(await cluster.get('replica0', 101), 'mine');
  });

  it('is skipped once the operator declares it lost', async () => {
    const cluster = await filled(4);
    const { time } = cluster;
    await time.settle(cluster.leave('replica0', 'replica3'));
    cluster.kill('replica3');
    await time.advance(20_000);
    assert.ok(!hasLeft(cluster, 'replica3'));
    const { ringChanges } = cluster.engine('replica1').parts;
    await time.settle(ringChanges.decide((ring) => resumeChange(ring, 'replica3')));
    await time.until(() => hasLeft(cluster, 'replica3'), 60_000, 100);
    for (const key of keys) assert.equal(await cluster.get('replica0', key), `value of ${key}`);
  });

  it('does not wait for another node that is declared lost', async () => {
    const cluster = await filled(5);
    const { time } = cluster;
    await time.settle(cluster.leave('replica0', 'replica2'));
    await time.until(() => areTokensSettled(cluster.ring), 60_000, 1);
    cluster.kill('replica3');
    await time.advance(20_000);
    assert.ok(!hasLeft(cluster, 'replica2'));
    const { ringChanges } = cluster.engine('replica1').parts;
    await time.settle(ringChanges.decide((ring) => resumeChange(ring, 'replica3')));
    await time.until(() => hasLeft(cluster, 'replica2'), 60_000, 100);
    for (const key of keys) assert.equal(await cluster.get('replica0', key), `value of ${key}`);
  });

  it('proceeds without two nodes that one request declares lost', async () => {
    const cluster = new OperatedCluster({ nodes: 6, replicationFactor: 5 });
    const { time } = cluster;
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    await time.settle(cluster.leave('replica0', 'replica2'));
    await time.until(() => areTokensSettled(cluster.ring), 60_000, 1);
    for (const node of ['replica2', 'replica3']) cluster.kill(node);
    await time.advance(3_000);
    const request = ChangeRingRequest.fromPartial({
      action: ringActions.resume,
      without: 'replica2,replica3',
    });
    await time.settle(
      cluster.ask('replica0', (handlers) => handlers.changeRing(request, { timeoutMs: 5_000 })),
    );
    await time.until(() => hasLeft(cluster, 'replica2'), 60_000, 100);
  });
});

describe('a former replica with the only copy of a write', () => {
  it('keeps it until the new replicas have flushed it', async () => {
    const cluster = await filled(4);
    const { network, time } = cluster;
    const key = 101;
    const clock = clockAtMs(Math.floor(cluster.host('replica2').realtimeMs()));
    network.isolate('replica2');
    const record = { version: { clock, node: 'replica2' }, value: textValue('mine') };
    await cluster.give('replica2', Uint8Array.of(key), record);
    await time.advance(5_000);
    await declareLost(cluster, { coordinator: 'replica0', lost: 'replica2', heir: 'replica3' });
    await time.until(() => cluster.ring.change === undefined, 120_000, 100);
    const holders = cluster.replicasOf(Uint8Array.of(key));
    const stalled = new Set<string>();
    for (const node of holders) {
      const { replica } = cluster.engine(node).parts;
      const handle = replica.handle.bind(replica);
      replica.handle = (requests, ...rest) => {
        if (requests.some((request) => 'record' in request && request.key[0] === key)) {
          cluster.disk(node).fileSystem.stall();
          stalled.add(node);
        }
        handle(requests, ...rest);
      };
    }
    network.heal();
    await time.until(() => stalled.size === holders.length, 60_000, 100);
    await time.advance(20_000);
    for (const node of holders) {
      cluster.kill(node);
      cluster.disk(node).fileSystem.resume();
    }
    await time.settle(Promise.all(holders.map((node) => cluster.boot(node))));
    await time.until(() => cluster.held('replica2', key) === undefined, 60_000, 100);
    assert.equal(await cluster.get('replica0', key, 'ALL'), 'mine');
  });
});
