import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { TokenSet } from '../../../../src/model/token-set.ts';
import { clockAtMs, type Version } from '../../../../src/model/version.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

/** Node replica0 of four holds tokens 128 to 255 and 0 to 63; replica1 to 3 are its sources. */
describe('RangeStreamer', () => {
  let cluster: SimulatedCluster;

  beforeEach(async () => {
    cluster = await SimulatedCluster.start({ mode: 'NONE' });
  });

  const at = (ms: number): Version => ({
    clock: clockAtMs(cluster.host('replica1').realtimeMs() + ms),
    node: 'replica1',
  });
  const keyOf = (token: number, index: number) =>
    Uint8Array.of(token, ...encodeText(String(index).padStart(5, '0')));
  const give = (node: string, key: Uint8Array, text: string, version: Version) =>
    cluster.give(node, key, { version, value: { kind: 'text', bytes: encodeText(text) } });
  const held = (key: Uint8Array) => {
    const value = cluster.engine('replica0').parts.storage.get(key)?.value;
    return value && Buffer.from(value.bytes).toString();
  };
  const want = (round: bigint, tokens: readonly number[]) =>
    cluster.engine('replica0').parts.streamer.want(round, TokenSet.of(tokens));
  const copied = async (round: bigint, tokens: readonly number[], limitMs = 20_000) => {
    for (let ms = 0; ms < limitMs; ms += 100) {
      if (want(round, tokens)) return true;
      await cluster.time.advance(100);
    }
    return false;
  };

  it('copies the newest values and tombstones of only the requested tokens', async () => {
    const [k1, k2, k3, other] = [keyOf(5, 1), keyOf(5, 2), keyOf(5, 3), keyOf(6, 1)] as const;
    await give('replica1', k1, 'old', at(-20));
    await give('replica2', k1, 'new', at(-10));
    await give('replica0', k2, 'own', at(-5));
    await give('replica1', k2, 'older', at(-15));
    await give('replica0', k3, 'deleted since', at(-30));
    const deletedAt = at(-3);
    await cluster.give('replica2', k3, { version: deletedAt, value: undefined });
    await give('replica1', other, 'not asked for', at(-20));
    assert.equal(await copied(1n, [5]), true);
    assert.equal(held(k1), 'new');
    assert.equal(held(k2), 'own');
    assert.deepEqual(cluster.engine('replica0').parts.storage.versionOf(k3), deletedAt);
    assert.equal(held(k3), undefined);
    assert.equal(held(other), undefined);
  });

  it('streams across many slices', async () => {
    const keys = Array.from({ length: 1_500 }, (_, index) => keyOf(index % 2 === 0 ? 3 : 4, index));
    for (const key of keys) await give('replica1', key, 'x', at(-10));
    assert.equal(await copied(2n, [3, 4]), true);
    assert.equal(keys.filter((key) => held(key) === undefined).length, 0);
  });

  for (const [traffic, reads, batchesMin, batchesMax] of [
    ['an idle cluster', [], 3, 4],
    ['a cluster with a busy peer', [0, 5_000], 20, 21],
  ] as const) {
    it(`stores 5,000 missing records in about ${batchesMin} batches on ${traffic}`, async (t) => {
      const record = { version: at(-10), value: { kind: 'text', bytes: encodeText('x') } } as const;
      const records = Array.from({ length: 5_000 }, (_, index) => ({
        key: keyOf(3, index),
        record,
      }));
      await cluster.time.settle(cluster.engine('replica1').parts.storage.applyBatch(records));
      await give('replica0', keyOf(3, 2_500), 'newer', at(-5));
      cluster.engine('replica2').exchangeActivity([{ second: 0, failed: 0, reads, writes: [] }]);
      await cluster.time.advance(1_000);
      const { storage, streamer } = cluster.engine('replica0').parts;
      const { mock } = t.mock.method(storage, 'applyBatch');
      assert.equal(
        await cluster.time.settle(streamer.copyFrom('replica1', TokenSet.of([3]))),
        true,
      );
      assert.equal(records.filter(({ key }) => held(key) === 'x').length, 4_999);
      assert.equal(held(keyOf(3, 2_500)), 'newer');
      assert.ok(
        mock.callCount() >= batchesMin && mock.callCount() <= batchesMax,
        `${mock.callCount()}`,
      );
    });
  }

  it('completes only once every other replica is reachable', async () => {
    await give('replica1', keyOf(5, 1), 'here', at(-10));
    cluster.network.isolate('replica2');
    assert.equal(await copied(3n, [5], 5_000), false);
    cluster.network.heal();
    assert.equal(await copied(3n, [5]), true);
    assert.equal(held(keyOf(5, 1)), 'here');
  });

  it('rescans for a round requested during a copy', async () => {
    for (let index = 0; index < 600; index++) {
      await give('replica1', keyOf(3, index), 'x', at(-10));
      await give('replica2', keyOf(3, index), 'x', at(-10));
    }
    want(4n, [3]);
    await cluster.time.advance(4);
    const late = keyOf(3, 0).subarray(0, 2);
    await give('replica1', late, 'late', at(-1));
    assert.equal(want(5n, [3]), false);
    assert.equal(await copied(5n, [3]), true);
    assert.equal(held(late), 'late');
  });

  it('accepts records below the closed timestamp only from a source with that GC threshold', async () => {
    const [key, clock] = [keyOf(5, 1), at(-10).clock];
    const thresholdExchange = (node: string) => cluster.engine(node).parts.gcThresholds;
    await give('replica1', key, 'lost here', at(-20));
    await give('replica2', key, 'lost here', at(-20));
    await cluster.time.settle(thresholdExchange('replica0').setClosedTimestamps([5], () => clock));
    assert.equal(await copied(7n, [5]), true);
    assert.equal(held(key), undefined);
    await cluster.time.settle(thresholdExchange('replica2').raise([5], () => clock));
    assert.equal(await copied(8n, [5]), true);
    assert.equal(held(key), 'lost here');
  });

  it('skips tokens that it does not replicate', async () => {
    await give('replica1', keyOf(70, 1), 'foreign', at(-10));
    assert.equal(await copied(6n, [70]), true);
    assert.equal(held(keyOf(70, 1)), undefined);
  });

  it('copies accepted proposals except for locally corrupt keys', async (t) => {
    const [corrupt, whole] = [keyOf(5, 1), keyOf(5, 2)];
    const origin = { madeAt: at(-10).clock, requestId: 'a', keyAbsentSince: undefined };
    const record = { version: { ...at(-20), number: 1 }, value: undefined, origin };
    const source = cluster.engine('replica1').parts.storage;
    for (const key of [corrupt, whole]) {
      await cluster.time.settle(source.propose([{ key, ballot: at(-10), record }]));
    }
    const { streamer, storage } = cluster.engine('replica0').parts;
    await cluster.time.settle(storage.markCorrupt([corrupt]));
    const { mock } = t.mock.method(storage, 'propose');
    const copied = streamer.copyProposals('replica1', TokenSet.of([5]));
    assert.notEqual(await cluster.time.settle(copied), undefined);
    assert.deepEqual(storage.proposalOf(whole)?.record.version, record.version);
    const proposed = mock.calls.flatMap(({ arguments: [proposals] }) => proposals);
    assert.deepEqual(
      proposed.map(({ key }) => Uint8Array.from(key)),
      [whole],
    );
  });
});
