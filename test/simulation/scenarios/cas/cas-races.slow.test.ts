/** The losers of a compare-and-set race are answered by a read, outside the key's queue. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { takeReachedPaths } from '../../../../src/base/rare-paths.ts';
import type { ConditionalRequest } from '../../../../src/model/request.ts';
import { formatVersion, type Version } from '../../../../src/model/version.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const key = encodeText('shared');
const request = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
const answeredByRead = 'cas: read answers the loser of a race';

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, mode: 'NONE' });
  const { time } = cluster;
  const at = (node: string) => cluster.engine(node).parts.coordinator;
  const put = async (node: string, text: string) =>
    (await time.settle(at(node).write({ ...request, value: textValue(text) }))).version;
  const swap = (node: string, version: Version, text: string, more?: Partial<ConditionalRequest>) =>
    at(node).writeIf({
      ...request,
      change: { kind: 'write', condition: { kind: 'version', version }, value: textValue(text) },
      ...more,
    });
  takeReachedPaths();
  return { cluster, time, at, put, swap };
}

describe('a compare-and-set race', () => {
  for (const [where, nodeCount, callers] of [
    ['every node', 3, 30],
    ['one node', 1, 80],
  ] as const) {
    it(`fails none of ${callers} callers of ${where} at a round trip of 40 ms`, async () => {
      const { cluster, time, at, put, swap } = await start();
      await put('replica0', '0');
      cluster.network.delayMs = () => 20;
      const endMs = time.nowMs + 5_000;
      let [calls, applied] = [0, 0];
      const next = () => `replica${calls++ % nodeCount}`;
      const loop = async () => {
        let { record } = await at(next()).get(request);
        while (record?.value !== undefined && time.nowMs < endMs) {
          await time.sleep(1);
          const result = await swap(next(), record.version, `${Number(textOf(record.value)) + 1}`);
          if (result.isApplied) applied++;
          ({ record } = result.isApplied ? await at(next()).get(request) : result.current);
        }
      };
      await time.settle(Promise.all(Array.from({ length: callers }, loop)));
      const { record } = await time.settle(at('replica0').get(request));
      assert.equal(textOf(record?.value ?? assert.fail()), `${applied}`);
      assert.ok(applied >= 25, `${applied} writes in 5 s`);
    });
  }

  for (const ending of ['deleted', 'expired'] as const) {
    it(`tells 60 creators the winner within a second, also once the key has been ${ending}`, async () => {
      const { cluster, time, at } = await start();
      cluster.network.delayMs = () => 20;
      const ttlMs = ending === 'expired' ? 1_500 : undefined;
      const change = { kind: 'write', condition: { kind: 'absent' }, ttlMs } as const;
      for (const nodeCount of [3, 1, 1, 3]) {
        const creators = Array.from({ length: 60 }, (_, id) => {
          const value = textValue(`${id}`);
          return at(`replica${id % nodeCount}`).writeIf({
            ...request,
            change: { ...change, value },
          });
        });
        const results = await time.settle(Promise.all(creators), 1_000);
        const records = results.map((one) => (one.isApplied ? one.record : one.current.record));
        assert.equal(results.filter(({ isApplied }) => isApplied).length, 1);
        assert.equal(new Set(records.map((record) => formatVersion(record?.version))).size, 1);
        if (ending === 'deleted')
          await time.settle(at('replica0').write({ ...request, value: undefined }));
        await time.advance(1_600);
      }
    });
  }

  it('does not let the losers of a large value crowd out other keys', async () => {
    const { cluster, time, at, put, swap } = await start();
    const expected = await put('replica0', 'first');
    await put('replica0', 'x'.repeat(1_000_000));
    cluster.network.delayMs = () => 2;
    const losers = Array.from({ length: 100 }, () => swap('replica0', expected, 'late'));
    for (let round = 0; round < 20; round++) {
      await time.advance(1);
      losers.push(swap('replica0', expected, 'other', { key: encodeText(`other${round}`) }));
    }
    for (const { isApplied } of await time.settle(Promise.all(losers))) assert.ok(!isApplied);
    assert.equal(at('replica0').inFlight, 0);
  });

  it('shows its losers a write that their coordinator has missed', async () => {
    const { cluster, time, put, swap } = await start();
    const expected = await put('replica0', 'first');
    await put('replica0', 'second');
    cluster.network.delayMs = (_from, to) => (to === 'replica0' ? 100 : 1);
    // This write holds the latch until just before replica0 receives the put.
    void swap('replica0', expected, 'head');
    await time.advance(10);
    await put('replica1', 'third');
    const losers = ['a', 'b'].map((text) => swap('replica0', expected, text));
    for (const result of await time.settle(Promise.all(losers))) {
      assert.equal(
        result.isApplied || textOf(result.current.record?.value ?? assert.fail()),
        'third',
      );
    }
    assert.equal(takeReachedPaths().get(answeredByRead), 1);
  });

  it('reports a repeated request as applied, although its condition no longer holds', async () => {
    const { time, put, swap } = await start();
    const expected = await put('replica0', 'first');
    const copies = [1, 2, 3, 4].map(() => swap('replica0', expected, 'once', { requestId: 'id' }));
    const results = await time.settle(Promise.all(copies));
    const versions = results.map((one) => one.isApplied && formatVersion(one.record.version));
    assert.equal(typeof versions[0], 'string');
    assert.equal(new Set(versions).size, 1);
  });

  it('leaves the clients of a partitioned node the time to try another', async () => {
    const { cluster, time } = await start();
    const client = await time.settle(connectClient(cluster, { timeoutMs: 2_000 }));
    const { version } = await time.settle(client.put('shared', 'first'));
    await time.settle(client.put('shared', 'second', { consistency: 'ALL' }));
    cluster.network.delayMs = () => 20;
    await time.advance(2_000);
    cluster.network.isolate(cluster.replicasOf(key)[0] ?? '');
    const losers = [1, 2, 3, 4, 5, 6].map((n) => client.put('shared', n, { ifVersion: version }));
    for (const { applied } of await time.settle(Promise.all(losers))) assert.equal(applied, false);
  });

  it('starves no typed client if the first replica is far from the others', async () => {
    const { cluster, time } = await start();
    const [far] = cluster.replicasOf(key);
    const clients = await time.settle(Promise.all([1, 2, 3].map(() => connectClient(cluster))));
    cluster.network.delayMs = (from, to) => (from === far || to === far ? 35 : 1);
    const loops = clients.map(async (client) => {
      for (let round = 0; round < 30; round++)
        await client.update('shared', (count) => Number(count ?? 0) + 1);
    });
    await time.settle(Promise.all(loops));
    assert.equal(await time.settle(clients[0]?.get('shared') ?? assert.fail()), 90);
  });
});
