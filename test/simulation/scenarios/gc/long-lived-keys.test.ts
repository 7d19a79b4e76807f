import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { clockAtMs, versionAfter } from '../../../../src/model/version.ts';
import { RangeStreamer } from '../../../../src/server/repair/range-streamer.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

/** Replicated on replica0, replica1 and replica2. */
const counter = 7;

async function increment(cluster: SimulatedCluster, node: string, requestId?: string) {
  const change = { kind: 'add', by: 1n } as const;
  const result = await cluster.writeIf(node, counter, change, requestId ? { requestId } : {});
  assert.ok(result.isApplied && result.record.value);
  return Number(textOf(result.record.value));
}

/** A cluster whose counter is 1 and older than the GC threshold of its token. */
async function startWithOldCounter(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ isDurable: true, tombstoneAgeMs: 1_000 });
  await increment(cluster, 'replica0');
  const session = {
    kind: 'write',
    condition: { kind: 'absent' },
    value: textValue('s'),
    ttlMs: 1_000,
  } as const;
  await cluster.writeIf('replica0', counter, session, { key: Uint8Array.of(counter, 1) });
  await cluster.time.until(() => cluster.gcThresholdOf('replica0', counter) > 0n, 120_000, 500);
  return cluster;
}

describe('a live key below the GC threshold', () => {
  it('accepts increments and every condition through every node', async () => {
    const cluster = await startWithOldCounter();
    for (const [index, node] of cluster.names.entries()) {
      assert.equal(await increment(cluster, node), index + 2);
    }
    const { record } = await cluster.read('replica0', counter);
    assert.ok(record);
    for (const change of [
      { condition: { kind: 'version', version: record.version }, value: textValue('a') },
      { condition: { kind: 'present' }, value: undefined },
      { condition: { kind: 'absent' }, value: textValue('b') },
    ] as const) {
      const result = await cluster.writeIf('replica1', counter, { kind: 'write', ...change });
      assert.ok(result.isApplied, change.condition.kind);
    }
    assert.equal(await cluster.get('replica2', counter), 'b');
  });

  it('keeps an acknowledged increment through a power cut of all nodes', async () => {
    const cluster = await startWithOldCounter();
    await increment(cluster, 'replica0');
    for (const node of cluster.names) cluster.kill(node);
    for (const node of cluster.names) void cluster.boot(node);
    await cluster.time.advance(5_000);
    assert.equal(await increment(cluster, 'replica2'), 3);
  });

  it('completes a proposal that was pending when the threshold passed it', async () => {
    const cluster = await startWithOldCounter();
    const { record: base } = await cluster.read('replica0', counter);
    const madeAt = cluster.gcThresholdOf('replica0', counter) - clockAtMs(1);
    const origin = { madeAt, requestId: 'pending', keyAbsentSince: undefined };
    const record = { version: versionAfter(base?.version), value: textValue('2'), origin };
    const proposal = { ballot: { clock: madeAt, node: 'replica3' }, record };
    await cluster.time.settle(
      cluster
        .engine('replica1')
        .parts.storage.propose([{ key: Uint8Array.of(counter), ...proposal }]),
    );
    assert.equal(await increment(cluster, 'replica1'), 3);
  });

  it('accepts increments during a ring change with one old replica down', async ({ mock }) => {
    const cluster = await startWithOldCounter();
    // The new replica must vote before it has streamed the counter.
    mock.method(RangeStreamer.prototype, 'copyFrom', async () => false);
    cluster.kill('replica0');
    const moved = cluster.changeRing('replica1', ({ owners }) => owners.with(counter, 'replica3'));
    await cluster.time.settle(moved);
    await cluster.time.advance(15_000);
    assert.deepEqual(cluster.ring.placeOf(counter).next, ['replica3', 'replica0', 'replica1']);
    assert.equal(await increment(cluster, 'replica1'), 2);
    assert.equal(await increment(cluster, 'replica3'), 3);
  });
});

describe('an increment that is retried with its request id', () => {
  it('is applied once, whichever nodes coordinate the attempts', async () => {
    const cluster = await SimulatedCluster.start({ isDurable: true });
    let sum = 0;
    for (const first of cluster.names) {
      for (const second of cluster.names) {
        sum++;
        for (const node of [first, second, first]) {
          assert.equal(await increment(cluster, node, `request${sum}`), sum, `${first}, ${second}`);
        }
      }
    }
  });
});

describe('a draining node', () => {
  it('notifies every waiter when its last request ends', async () => {
    const cluster = await SimulatedCluster.start();
    const engine = cluster.engine('replica0');
    const write = cluster.startWrite('replica0', counter, textValue('a'), 'QUORUM', 2_000);
    await cluster.time.settle(Promise.all([write, engine.drain(), engine.drain()]), 2_000);
    assert.ok(engine.parts.coordinator.isIdle);
  });
});
