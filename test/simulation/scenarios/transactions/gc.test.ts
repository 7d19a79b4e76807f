import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { textValue } from '../../../support/simulated-cluster.ts';
import { fastGc, first, holders, outsider, put, remove, Scene, second } from './scene.ts';

const absent = { kind: 'absent' } as const;

/** Starts a cluster in which the second key is absent, and its token will need a GC round. */
async function withoutSecond(): Promise<Scene> {
  const scene = await Scene.start(fastGc);
  await scene.cluster.delete('replica0', second, 'ALL');
  return scene;
}

describe('tombstone GC', () => {
  it('advances in a token that is never without an intent', async () => {
    const scene = await Scene.start(fastGc);
    const { cluster, time } = scene;
    await scene.leaveTombstone(first);
    cluster.network.delayMs = () => 20;
    const isRaised = () => cluster.gcThresholdOf('replica0', first) > 0n;
    const outcomes = new Set<string>();
    const load = [0, 1, 2].map(async (caller) => {
      const steps = [{ key: Uint8Array.of(first, 2, caller), write: { value: textValue('x') } }];
      await time.sleep(90 * caller);
      while (!isRaised()) outcomes.add(await scene.begin(steps));
    });
    await time.settle(Promise.all(load), 20_000);
    assert.deepEqual([...outcomes], ['applied']);
  });

  it('waits for a committed create that is not stored yet', async () => {
    const scene = await withoutSecond();
    const stores = await scene.storeHalf();
    await scene.time.advance(20_000);
    stores.open();
    assert.deepEqual(await scene.both(), ['new', 'new']);
    await scene.collect(second);
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  it('does not close a token that got an intent after the drain', async () => {
    const scene = await withoutSecond();
    const close = scene.hold({ operation: 'gc-prepare' });
    await close.reached(20_000);
    await scene.time.advance(1_600);
    const stores = await scene.storeHalf();
    close.open();
    await scene.time.advance(2_000);
    stores.open();
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  it('admits no intent while it has closed the token', async () => {
    const scene = await withoutSecond();
    const votes = scene.hold({ operation: ['gc-commit', 'gc-raise'] });
    await votes.reached(20_000);
    const outcome = scene.begin([put(second, 'new')]);
    await scene.time.advance(100);
    assert.deepEqual(scene.withIntents(), []);
    votes.open();
    assert.equal(await scene.time.settle(outcome), 'applied');
  });
});

describe('a late message of a transaction', () => {
  it('cannot commit after GC has collected the abort', async () => {
    const scene = await Scene.start(fastGc);
    const decision = scene.hold({ step: 'decide', from: outsider });
    const outcome = scene.begin([put(first, 'new'), put(30, 'new', absent)], outsider, 30_000);
    await decision.reached();
    const change = { kind: 'write', condition: absent, value: textValue('rival') } as const;
    assert.ok((await scene.cluster.writeIf('replica0', 30, change)).isApplied);
    await scene.collect(first);
    decision.open();
    assert.equal(await scene.time.settle(outcome), 'step 1 unmet');
    assert.deepEqual(await scene.list(), ['10=old', '20=old', '30=rival']);
  });

  it('does not revive a key, before or after GC has collected its delete', async () => {
    const scene = await Scene.start(fastGc);
    assert.equal(await scene.transact(), 'applied');
    // In this order, no store follows the intents and removes them.
    const replayed = scene.sent.filter(({ from }) => from === outsider).reverse();
    assert.equal(await scene.transact([remove(first), put(second, 'newer')]), 'applied');
    for (const wait of [() => scene.time.advance(100), () => scene.collect(first)]) {
      await wait();
      for (const { to, request } of replayed) await scene.ask(to, request);
      assert.deepEqual(scene.withIntents(), []);
      await scene.untilClean();
      assert.deepEqual(await scene.both(), ['absent', 'newer']);
    }
  });

  it('that restores the intents of an abort blocks their keys only briefly, also after GC', async () => {
    const scene = await Scene.start(fastGc);
    const decision = scene.hold({ step: 'decide', from: outsider });
    void scene.begin();
    await decision.reached();
    scene.cluster.kill(outsider);
    decision.open();
    assert.deepEqual(await scene.both(), ['old', 'old']);
    await scene.boot(outsider);
    const replayed = scene.sent.filter(({ step, key }) => step === 'intend' && key === second);
    for (const wait of [() => scene.time.advance(1_000), () => scene.collect(first)]) {
      await wait();
      for (const { to, request } of replayed) await scene.ask(to, request);
      assert.deepEqual(await scene.both(), ['old', 'old']);
    }
  });
});

describe('a leftover decision whose key was deleted and collected', () => {
  async function leaveDecision() {
    const scene = await Scene.start(fastGc);
    const cleanup = scene.lose({ step: 'delete' });
    assert.equal(await scene.transact(), 'applied');
    await scene.cluster.delete('replica0', second, 'ALL');
    await scene.collect(second);
    assert.deepEqual(scene.withCommits(), holders);
    return { scene, cleanup };
  }

  it('does not revive the key in an export', async () => {
    const { scene } = await leaveDecision();
    assert.deepEqual(await scene.export(), ['10=new']);
  });

  it('is deleted although the replicas refuse its record', async () => {
    const { scene, cleanup } = await leaveDecision();
    cleanup.open();
    await scene.untilClean();
    assert.deepEqual(await scene.both(), ['new', 'absent']);
  });
});
