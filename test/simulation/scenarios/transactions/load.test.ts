import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { defaultCapacity } from '../../../../src/base/capacity-limits.ts';
import { fastGc, first, holders, outsider, put, putBoth, remove, Scene, second } from './scene.ts';

/** Leaves the replicas only the reserve of their disks, and waits until all nodes know. */
async function fillDisks(scene: Scene): Promise<void> {
  for (const node of holders) scene.cluster.disk(node).fileSystem.spaceLevel = 'reserve-only';
  const isFull = (node: string) => scene.parts(node).replica.status.takesOnlyDeletes === true;
  await scene.cluster.put('replica0', 63, 'x').catch(() => undefined);
  await scene.time.until(() => holders.every(isFull), 10_000, 50);
  await scene.time.advance(1_500);
}

describe('on full disks', () => {
  it('a committed transaction is stored in the reserve', async () => {
    const scene = await Scene.start();
    const stores = await scene.storeHalf();
    await fillDisks(scene);
    stores.open();
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  it('a transaction may delete, but not put', async () => {
    const scene = await Scene.start();
    await fillDisks(scene);
    assert.equal(await scene.transact([remove(first), put(second, 'new')]), 'not applied');
    assert.equal(await scene.transact([remove(first), remove(second)]), 'applied');
    assert.deepEqual(await scene.both(), ['absent', 'absent']);
  });

  it('a replica refuses the intent of a put that was planned earlier', async () => {
    const scene = await Scene.start();
    const intents = scene.hold({ step: 'intend' });
    void scene.begin();
    await intents.reached();
    await fillDisks(scene);
    const { to, request } = scene.sent.find(({ step }) => step === 'intend') ?? assert.fail();
    assert.deepEqual(await scene.ask(to, request), { outcome: 'refused', reason: 'read-only' });
  });

  it('reads, lists, exports and GC continue after transactions in every step', async () => {
    const scene = await Scene.start(fastGc);
    const { cluster, time } = scene;
    const callers = Array.from({ length: 16 }, (_, caller) => caller);
    cluster.network.delayMs = () => 2;
    let isFull = false;
    const load = callers.map(async (caller) => {
      await time.sleep(2.5 * caller);
      for (let turn = 0; !isFull; turn++) {
        const steps = [put(30 + 2 * caller, `${turn}`), put(31 + 2 * caller, `${turn}`)];
        await scene.begin(steps, cluster.names[caller % 4], 2_000);
      }
    });
    await time.advance(100);
    isFull = true;
    await fillDisks(scene);
    await time.settle(Promise.all(load));
    const listed = await scene.list();
    const textAt = (key: number) => listed.find((line) => line.startsWith(`${key}=`))?.slice(3);
    for (const caller of callers) {
      assert.equal(await scene.get(30 + 2 * caller), textAt(31 + 2 * caller));
    }
    assert.deepEqual(await scene.export(), listed);
    await scene.collect(30);
  });
});

describe('a transaction on unshared keys', () => {
  for (const roundTripMs of [2, 150]) {
    it(`commits at once with fsyncs of 500 ms and round trips of ${roundTripMs} ms`, async () => {
      let flushMs = 1;
      const scene = await Scene.start({ flushMs: () => flushMs });
      flushMs = 500;
      scene.cluster.network.delayMs = () => roundTripMs / 2;
      assert.equal(await scene.transact(putBoth, outsider, 10_000), 'applied');
      assert.equal(scene.parts(outsider).coordinator.transactionRestarts, 0);
    });
  }

  it('shares messages and fsyncs between its keys', async () => {
    const costOf = async (keys: number) => {
      const cost = { messages: 0, fsyncs: 0, ms: 0 };
      const counting = (name: keyof typeof cost) => () => {
        cost[name]++;
        return 1;
      };
      const scene = await Scene.start({ flushMs: counting('fsyncs') });
      scene.cluster.network.delayMs = counting('messages');
      const steps = Array.from({ length: keys }, (_, key) => put(key, 'new'));
      // The first transaction also persists which tokens its coordinator writes.
      await scene.transact(steps);
      await scene.time.advance(50);
      Object.assign(cost, { messages: 0, fsyncs: 0, ms: -scene.time.nowMs });
      assert.equal(await scene.transact(steps), 'applied');
      return { ...cost, ms: cost.ms + scene.time.nowMs };
    };
    const [few, many] = [await costOf(2), await costOf(64)];
    for (const name of ['messages', 'fsyncs', 'ms'] as const)
      assert.ok(many[name] <= 1.25 * few[name], `${name}: ${many[name]} against ${few[name]}`);
  });

  it('waits while the replicas hold as many intents as they may', async () => {
    const scene = await Scene.start({ capacity: { ...defaultCapacity, intentsMax: 2 } });
    const decision = scene.hold({ step: 'decide' });
    const earlier = scene.begin();
    await decision.reached();
    const later = scene.begin([put(30, 'new')]);
    await scene.time.advance(100);
    assert.equal(scene.parts('replica0').storage.intents.count, 2);
    decision.open();
    assert.deepEqual(await scene.time.settle(Promise.all([earlier, later])), [
      'applied',
      'applied',
    ]);
  });

  it('commits if it was admitted, however many others are refused', async () => {
    const scene = await Scene.start({ capacity: { ...defaultCapacity, requestsInFlightMax: 16 } });
    const calls = Array.from({ length: 24 }, (_, index) =>
      scene.begin([put(2 * index, 'new'), put(2 * index + 1, 'new')]),
    );
    const outcomes = await scene.time.settle(Promise.all(calls));
    assert.deepEqual(
      outcomes,
      calls.map((_, index) => (index < 8 ? 'applied' : 'not applied')),
    );
  });

  for (const step of ['read', 'intend', 'validate', 'decide', 'store'] as const) {
    it(`ends cleanly if a graceful stop begins at its ${step} step`, async () => {
      const scene = await Scene.start();
      const gate = scene.hold({ step, from: outsider });
      const outcome = scene.begin();
      await gate.reached();
      const stopped = scene.cluster.stopNode(outsider);
      await scene.time.advance(20);
      gate.open();
      await scene.time.settle(stopped);
      assert.equal(await scene.time.settle(outcome), 'applied');
      await scene.untilClean(100);
    });
  }
});
