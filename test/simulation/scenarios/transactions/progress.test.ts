/** Situations in which a transaction, or a request beside one, must still succeed. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { everything, type KeyRange, rangeOfKey } from '../../../../src/model/key-range.ts';
import { clockAtMs } from '../../../../src/model/version.ts';
import { textValue } from '../../../support/simulated-cluster.ts';
import { fastGc, first, holders, outsider, put, putBoth, Scene, second } from './scene.ts';

describe('a transaction commits', () => {
  it('while its token bootstraps after a GC round', async () => {
    const scene = await Scene.start({ ...fastGc, replicationFactor: 2 });
    const { cluster, time } = scene;
    await scene.leaveTombstone(second);
    await time.until(() => cluster.gcThresholdOf('replica0', second) > 0n, 60_000, 250);
    await time.advance(500);
    const stream = scene.hold({ from: outsider, operation: 'list-proposals' });
    await time.settle(
      cluster.changeRing('replica0', ({ owners }) => owners.with(second, outsider)),
    );
    await stream.reached(20_000);
    assert.equal(await scene.transact([put(second, 'new')], 'replica0'), 'applied');
  });

  it('through a distant coordinator while a reader keeps meeting its intents', async () => {
    const scene = await Scene.start();
    const { cluster, time } = scene;
    cluster.network.delayMs = (from, to) => (from === outsider || to === outsider ? 150 : 1);
    await time.advance(3_000);
    let isDone = false;
    const reading = (async () => {
      while (!isDone) {
        await scene.beginGet(second);
        await time.sleep(200);
      }
    })();
    assert.equal(await time.settle(scene.begin(putBoth, outsider, 20_000), 40_000), 'applied');
    isDone = true;
    await time.settle(reading);
  });

  it('beside a proposal that GC has passed', async () => {
    const scene = await Scene.start(fastGc);
    const { cluster, time } = scene;
    const madeAt = clockAtMs(cluster.host('replica0').realtimeMs() + 1);
    const proposal = {
      version: { clock: clockAtMs(1_000), node: '_baseline', number: 1 },
      value: textValue('rival'),
      origin: { madeAt, requestId: 'orphan', keyAbsentSince: clockAtMs(1_000) },
    };
    const ballot = { clock: madeAt + clockAtMs(400), node: 'gone' };
    const accept = { operation: 'accept', key: Uint8Array.of(30), ballot, proposal } as const;
    assert.equal((await scene.ask('replica0', accept)).outcome, 'ok');
    await scene.collect(30);
    cluster.kill('replica2');
    await time.advance(1_000);
    assert.equal(await scene.transact([put(30, 'new')]), 'applied');
  });

  it('if it needs the distant replica that alone has a failed put', async () => {
    const scene = await Scene.start({ mode: 'NONE' });
    const { cluster, time } = scene;
    cluster.network.delayMs = (from, to) => (from === 'replica2' || to === 'replica2' ? 60 : 1);
    await time.advance(3_000);
    scene.lose({ step: ['intend', 'validate'], to: 'replica0' });
    const version = { clock: clockAtMs(cluster.host('replica2').realtimeMs()), node: 'gone' };
    await cluster.give('replica2', Uint8Array.of(second), { version, value: textValue('failed') });
    assert.equal(await scene.transact([put(second, 'new')], 'replica0'), 'applied');
  });
});

it('a read hedges if the replica that it must include no longer holds the key', async () => {
  const scene = await Scene.start();
  scene.hold({ step: 'read', to: 'replica1' });
  scene.hold({ step: 'read', to: 'replica2' });
  const request = { key: Uint8Array.of(second), level: 'QUORUM', isExplained: false } as const;
  const { coordinator } = scene.parts('replica0');
  const read = coordinator.get({ ...request, timeoutMs: 2_000, asked: outsider });
  const failed = assert.rejects(read, { code: 'READ_TIMEOUT' });
  const before = scene.sent.length;
  await scene.time.advance(100);
  assert.equal(scene.sent.length, before + 1);
  await scene.time.settle(failed);
});

describe('beside a blocked key', () => {
  it('a list that ends before the key succeeds', async () => {
    const scene = await Scene.start();
    await scene.cluster.put('replica0', 1, 'a', 'ALL');
    await scene.storeHalf();
    const query = { range: everything, limit: 1, isReverse: false, isKeysOnly: false };
    const pages = scene.parts('replica0').coordinator.list({ ...query, level: 'QUORUM' });
    assert.equal((await scene.time.settle(Array.fromAsync(pages))).flat().length, 1);
  });

  it('a list of other keys does not queue behind the lists that include the key', async () => {
    const scene = await Scene.start();
    const { time } = scene;
    await scene.storeHalf();
    const list = (range: KeyRange) => {
      const query = { range, limit: undefined, isReverse: false, isKeysOnly: false };
      return Array.fromAsync(
        scene.parts('replica0').coordinator.list({ ...query, level: 'QUORUM' }),
      );
    };
    const blocked = Array.from({ length: 64 }, (_, index) =>
      assert.rejects(
        list({ start: Uint8Array.of(first, index), end: undefined }),
        /blocks the key/,
      ),
    );
    const other = await time.settle(list(rangeOfKey(Uint8Array.of(first))), 3_500);
    assert.equal(other.flat().length, 1);
    await time.settle(Promise.all(blocked));
  });

  it('GC collects the other tokens of the same replicas', async () => {
    const scene = await Scene.start(fastGc);
    await scene.storeHalf();
    await scene.leaveTombstone(second);
    await scene.collect(30);
    assert.equal(scene.cluster.gcThresholdOf('replica0', second), 0n);
  });

  it('waiting gets do not all copy the value at once', async () => {
    const scene = await Scene.start();
    const { cluster, time } = scene;
    const stores = scene.hold({ step: 'store' });
    const outcome = scene.begin([put(second, 'x'.repeat(1_000_000))], 'replica1');
    await stores.reached();
    let copiesMax = 0;
    for (const node of holders) {
      const { storage } = scene.parts(node);
      const get = storage.get.bind(storage);
      let copies = 0;
      storage.get = (key) => {
        if (copies === 0) cluster.host(node).schedule(0, () => (copies = 0));
        copiesMax = Math.max(copiesMax, ++copies);
        return get(key);
      };
    }
    const gets = Array.from({ length: 120 }, () => scene.beginGet(second, outsider));
    await time.advance(5);
    stores.open();
    const texts = await time.settle(Promise.all(gets));
    assert.deepEqual(new Set(texts.map(({ length }) => length)), new Set([1_000_000]));
    assert.equal(await time.settle(outcome), 'applied');
    assert.ok(copiesMax <= 64, `${copiesMax} copies in one turn`);
  });
});
