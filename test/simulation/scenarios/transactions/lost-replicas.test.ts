import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { allTokens } from '../../../../src/model/token-set.ts';
import { copyIntents } from '../../../../src/server/repair/copy-intents.ts';
import { planLeave } from '../../../../src/server/ring/ring-plan.ts';
import { dataFileName } from '../../../../src/server/storage/directory/files.ts';
import { collectRange } from '../../../../src/server/storage/tables/tables.ts';
import { checkpointMs, dataPath } from '../../../support/disk/simulated-disk.ts';
import { textValue } from '../../../support/simulated-cluster.ts';
import { fastGc, first, outsider, put, putBoth, Scene, second } from './scene.ts';

function untilRebuilt(scene: Scene, node: string): Promise<void> {
  return scene.time.until(() => scene.parts(node).replica.status.servesReads, 120_000, 250);
}

/** Moves the second key from replica2 to the outsider. */
async function moveSecond({ cluster, time }: Scene): Promise<void> {
  await time.settle(cluster.changeRing('replica0', ({ owners }) => owners.with(second, outsider)));
  await time.until(() => cluster.ring.change === undefined, 120_000, 250);
  assert.ok(!cluster.replicasOf(Uint8Array.of(second)).includes('replica2'));
}

/** Flips a bit in each intent row of a node, and restarts it. */
async function corruptIntents(scene: Scene, node: string): Promise<void> {
  await scene.time.advance(2 * checkpointMs);
  scene.cluster.kill(node);
  const { volume } = scene.cluster.disk(node).fileSystem;
  const rows = volume.find(join(dataPath, dataFileName))?.database?.rows ?? assert.fail();
  const range = { start: new Uint8Array(), limit: 10, bytesMax: 10_000 };
  for (const { key, value } of collectRange(rows, 'intents', range))
    rows.writeNow([{ table: 'intents', key, value: value.with(-1, (value.at(-1) ?? 0) ^ 1) }]);
  await scene.boot(node);
}

function untilRepaired(scene: Scene, node: string): Promise<void> {
  return scene.time.until(() => scene.parts(node).storage.corrupt.size === 0, 60_000, 250);
}

describe('a majority keeps the intent of an unstored record', () => {
  const losses: Record<string, (scene: Scene) => Promise<void>> = {
    'a rebuild': async (scene) => {
      await scene.cluster.loseDisk('replica2');
      await untilRebuilt(scene, 'replica2');
    },
    'a move': moveSecond,
    'the repair of a corrupt row': async (scene) => {
      await corruptIntents(scene, 'replica2');
      await untilRepaired(scene, 'replica2');
    },
  };
  for (const [name, loseIntent] of Object.entries(losses)) {
    it(`through ${name}`, async () => {
      const scene = await Scene.start();
      scene.lose({ step: ['intend', 'validate'], to: 'replica0' });
      const stores = await scene.storeHalf();
      await loseIntent(scene);
      scene.cluster.kill('replica1');
      assert.deepEqual(await scene.both(), ['new', 'failed']);
      stores.open();
      assert.deepEqual(await scene.both(), ['new', 'new']);
    });
  }
});

describe('a ring change', () => {
  it('fences off an intent that was planned before it', async () => {
    const scene = await Scene.start();
    const intents = scene.hold({ step: 'intend', key: second });
    void scene.begin();
    await intents.reached();
    await moveSecond(scene);
    const { request } =
      scene.sent.find(({ step, key }) => step === 'intend' && key === second) ?? assert.fail();
    assert.deepEqual(await scene.ask('replica0', request), {
      outcome: 'refused',
      reason: 'stale-ring',
    });
  });
});

describe('a copy of intents', () => {
  it('spans several pages, and skips those that a local record supersedes', async () => {
    const scene = await Scene.start();
    const missed = scene.lose({ step: ['intend', 'validate'], to: 'replica2' });
    scene.hold({ step: 'decide' });
    const keys = Array.from({ length: 9 * 64 }, (_, index) =>
      Uint8Array.of(index >> 6, index & 63),
    );
    const write = { value: textValue('new') };
    for (const some of Map.groupBy(keys, (key) => key[0]).values())
      void scene.begin(some.map((key) => ({ key, write })));
    await missed.reached();
    const { context, parts } = scene.cluster.engine('replica2');
    const { version } = await scene.unchanged(first);
    await scene.cluster.give('replica2', Uint8Array.of(0, 0), { version, ...write });
    const copy = copyIntents({ ...context, ...parts }, 'replica0', { tokens: allTokens });
    assert.ok(await scene.time.settle(copy));
    assert.equal(parts.storage.intents.count, keys.length - 1);
  });
});

describe('a corrupt intent', () => {
  it('makes its key corrupt on that replica', async () => {
    const scene = await Scene.start();
    const { version: base } = await scene.unchanged(second);
    await scene.storeHalf();
    await corruptIntents(scene, 'replica2');
    const key = Uint8Array.of(second);
    for (const request of [
      { operation: 'read-value', key },
      { operation: 'intend', key, base, intent: undefined, isDeleteOnly: false },
    ] as const)
      assert.deepEqual(await scene.ask('replica2', request), {
        outcome: 'refused',
        reason: 'corrupt',
      });
  });

  it('is deleted by the repair of its key', async () => {
    const scene = await Scene.start();
    const stores = await scene.storeHalf();
    await corruptIntents(scene, 'replica2');
    stores.open();
    await untilRepaired(scene, 'replica2');
    await scene.time.advance(checkpointMs);
    await scene.restart('replica2');
    assert.equal(scene.parts('replica2').storage.corrupt.size, 0);
    assert.equal(scene.cluster.held('replica2', second), 'new');
  });
});

describe('a rebuilding replica', () => {
  it('that refuses a record does not make a failed store count', async () => {
    const scene = await Scene.start(fastGc);
    await scene.collect(second);
    await scene.cluster.loseDisk('replica2');
    await scene.time.advance(3_000);
    const stores = scene.lose({ step: 'store', key: second, to: ['replica0', 'replica1'] });
    assert.equal(await scene.transact(putBoth, outsider, 1_500), 'unknown');
    stores.open();
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });

  it('confirms no base', async () => {
    const scene = await Scene.start();
    await scene.cluster.loseDisk('replica2');
    const key = Uint8Array.of(second);
    const request = { key, base: undefined, intent: undefined, isDeleteOnly: false };
    const reply = await scene.ask('replica2', { operation: 'intend', ...request });
    assert.deepEqual(reply, { outcome: 'refused', reason: 'rebuilding' });
  });

  it('copies the decision that it has lost', async () => {
    const scene = await Scene.start();
    const missed = scene.lose({ step: ['decide', 'publish'], to: 'replica0' });
    const stores = await scene.storeHalf();
    const recovery = scene.lose({ step: ['decide', 'publish'] });
    await scene.cluster.loseDisk('replica2');
    await untilRebuilt(scene, 'replica2');
    scene.cluster.kill('replica1');
    for (const gate of [missed, stores, recovery]) gate.open();
    assert.deepEqual(await scene.both(), ['new', 'new']);
  });
});

describe('with two replicas, a node that died during its transaction', () => {
  async function dieWithIntents(nodes: number): Promise<Scene> {
    const scene = await Scene.start({ nodes, replicationFactor: 2 });
    const validation = scene.hold({ step: 'validate' });
    void scene.begin([put(first, 'new'), put(second, 'new')], 'replica0');
    await validation.reached();
    scene.cluster.kill('replica0');
    assert.deepEqual(scene.withIntents(), ['replica1']);
    return scene;
  }

  it('can be rebuilt', async () => {
    const scene = await dieWithIntents(2);
    scene.cluster.wipe('replica0');
    await scene.boot('replica0');
    await untilRebuilt(scene, 'replica0');
    await scene.time.advance(2_000);
    assert.deepEqual(await scene.both(), ['old', 'old']);
  });

  it('can be removed', async () => {
    const scene = await dieWithIntents(3);
    const { cluster, time } = scene;
    await time.advance(5_000);
    const removal = cluster.carryOut('replica1', (ring) => planLeave(ring, 'replica0'), [
      'replica0',
    ]);
    await time.settle(removal);
    await time.until(() => cluster.ring.change === undefined, 120_000, 250);
    assert.deepEqual(await scene.both('replica1'), ['old', 'old']);
  });
});
