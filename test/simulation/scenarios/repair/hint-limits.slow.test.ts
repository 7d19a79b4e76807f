import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { bytesToMapKey } from '../../../../src/base/bytes.ts';
import { formatVersion } from '../../../../src/model/version.ts';
import type { Storage } from '../../../../src/server/storage/records/storage.ts';
import { SimulatedCluster, textValue } from '../../../support/simulated-cluster.ts';

/** The stored version of each key. */
function versionsIn(storage: Storage): ReadonlyMap<string, string> {
  const all = { start: new Uint8Array(), limit: 10_000, bytesMax: 2 ** 30 };
  return new Map(
    storage
      .range(all)
      .map(({ key, record }) => [bytesToMapKey(key), formatVersion(record.version)] as const),
  );
}

describe('a hint cap of 1,000 with 5,000 missed keys', () => {
  it('fails no put, marks tokens dirty on overflow, and converges through repair', async () => {
    const cluster = await SimulatedCluster.start({
      mode: 'HINTED-HANDOFF',
      hintLimits: { hintsPerTargetMax: 1_000 },
    });
    cluster.kill('replica1');
    await cluster.time.advance(2_000);
    const { coordinator, backlog } = cluster.engine('replica0').parts;
    for (let index = 0; index < 5_000; index += 100) {
      const puts = Array.from({ length: 100 }, (_, more) => {
        const key = Uint8Array.of((index + more) % 64, (index + more) >> 6, 1);
        const put = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
        return coordinator.write({ ...put, value: textValue(`${index + more}`) });
      });
      await cluster.time.settle(Promise.all(puts));
    }
    const { count, dropped } = backlog.hints.hintSummary('replica1');
    assert.deepEqual([count, dropped], [1_000, 4_000]);
    assert.equal(backlog.dirty.of('replica1').tokens().length, 64);
    void cluster.boot('replica1');
    await cluster.time.until(() => backlog.dirty.of('replica1').isEmpty, 30_000);
    const versions = versionsIn(cluster.engine('replica0').parts.storage);
    assert.equal(versions.size, 5_000);
    assert.deepEqual(versionsIn(cluster.engine('replica1').parts.storage), versions);
    assert.deepEqual(versionsIn(cluster.engine('replica2').parts.storage), versions);
    assert.equal(backlog.hints.hintCount('replica1'), 0);
  });
});

describe('hints whose holder loses power', () => {
  it('are delivered without client traffic once both nodes restart', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'HINTED-HANDOFF', isDurable: true });
    cluster.kill('replica1');
    await cluster.time.advance(2_000);
    for (const key of [1, 2, 3]) await cluster.put('replica0', key, 'missed');
    await cluster.time.advance(10);
    cluster.kill('replica0');
    void cluster.boot('replica0');
    await cluster.time.advance(5_000);
    assert.equal(cluster.hints('replica0', 'replica1'), 3);
    void cluster.boot('replica1');
    await cluster.time.advance(5_000);
    for (const key of [1, 2, 3]) assert.equal(cluster.held('replica1', key), 'missed');
    assert.equal(cluster.hints('replica0', 'replica1'), 0);
  });
});

describe('hints dropped by an operator', () => {
  it('leave dirty tokens, and repair delivers the missed writes', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'HINTED-HANDOFF' });
    cluster.kill('replica1');
    await cluster.time.advance(2_000);
    for (const key of [1, 2, 100]) await cluster.put('replica0', key, 'missed');
    const { backlog } = cluster.engine('replica0').parts;
    assert.equal(backlog.hints.dropHints('replica1'), 3);
    assert.deepEqual(backlog.dirty.of('replica1').tokens(), [1, 2, 100]);
    void cluster.boot('replica1');
    await cluster.time.advance(10_000);
    for (const key of [1, 2, 100]) assert.equal(cluster.held('replica1', key), 'missed');
    assert.ok(backlog.dirty.of('replica1').isEmpty);
  });
});

describe('a coordinator that crashed after responding but before storing hints', () => {
  it('has its tokens repaired on all their replicas, including itself', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'HINTED-HANDOFF', isDurable: true });
    cluster.network.isolate('replica3');
    await cluster.put('replica3', 200, 'x', 'ONE');
    cluster.kill('replica3');
    cluster.network.heal();
    assert.equal(cluster.held('replica0', 200), undefined);
    void cluster.boot('replica3');
    await cluster.time.advance(100);
    assert.equal(cluster.hints('replica3', 'replica0'), 0);
    await cluster.time.advance(15_000);
    const { backlog } = cluster.engine('replica3').parts;
    for (const node of ['replica3', 'replica0', 'replica1']) {
      assert.equal(cluster.held(node, 200), 'x', node);
      assert.ok(backlog.dirty.of(node).isEmpty, node);
    }
  });
});

describe('hints for a node that was paused', () => {
  it('are replayed as soon as it responds again, before the periodic sweep', async () => {
    const cluster = await SimulatedCluster.start({ mode: 'HINTED-HANDOFF' });
    await cluster.time.advance(5_000);
    cluster.host('replica1').pause();
    await cluster.time.advance(2_000);
    await cluster.put('replica0', 7, 'hello');
    cluster.host('replica1').resume();
    await cluster.time.advance(1_600);
    assert.equal(cluster.held('replica1', 7), 'hello');
  });
});
