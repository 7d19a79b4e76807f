import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decisionKeyOf } from '../../../../src/model/decision-key.ts';
import { everything } from '../../../../src/model/key-range.ts';
import { keyHandlers } from '../../../../src/server/handlers/key-handlers.ts';
import { entryToWire } from '../../../../src/wire/codecs/entry-proto.ts';
import { textOf, textValue } from '../../../support/simulated-cluster.ts';
import { takeSnapshots } from '../../simulator/backups.ts';
import { OperatedCluster } from '../../simulator/operated-cluster.ts';
import { first, holders, outsider, putBoth, Scene, second } from './scene.ts';

async function startOperated(mode: 'NONE' | 'HINTED-HANDOFF' = 'NONE') {
  const scene = new Scene(new OperatedCluster({ nodes: 3, mode }));
  await scene.boot(...holders);
  await scene.putOld();
  return scene;
}

/** Watches all keys until the watch is current. @returns `key=value` for each change. */
async function watchUntilCurrent(scene: Scene, position?: Uint8Array) {
  const query = { range: everything, includesCurrent: true, position };
  const lines: string[] = [];
  for await (const events of scene.parts('replica1').watches.watch(query)) {
    for (const { key, record } of events.changes)
      lines.push(`${key[0]}=${record?.value ? textOf(record.value) : 'deleted'}`);
    if (events.isCurrent) return { lines: lines.toSorted(), position: events.position };
  }
  return assert.fail('the watch has ended');
}

/** Delays the stores of a transaction, so that an early reply would precede them. */
async function transactWithSlowStores(scene: Scene, node: string): Promise<string> {
  const stores = scene.hold({ step: 'store', from: node });
  const outcome = scene.begin(putBoth, node);
  let isOver = false;
  void outcome.then(() => {
    isOver = true;
  });
  await stores.reached();
  if (!isOver) stores.open();
  return scene.time.settle(outcome);
}

async function restoreFromSnapshots(scene: Scene<OperatedCluster>): Promise<void> {
  const { cluster, time } = scene;
  const snapshots = (await time.settle(takeSnapshots(cluster))) ?? assert.fail('no snapshots');
  for (const node of holders) {
    cluster.kill(node);
    cluster.restore(node, snapshots.get(node));
  }
}

describe('an applied transaction', () => {
  it('reaches a watch that resumes after the coordinator has died', async () => {
    const scene = await Scene.start();
    const { position } = await scene.time.settle(watchUntilCurrent(scene));
    assert.equal(await transactWithSlowStores(scene, outsider), 'applied');
    scene.cluster.kill(outsider);
    const { lines } = await scene.time.settle(watchUntilCurrent(scene, position));
    assert.deepEqual(lines, ['10=new', '20=new']);
  });

  it('is in the snapshots that follow its reply', async () => {
    const scene = await startOperated();
    assert.equal(await transactWithSlowStores(scene, 'replica0'), 'applied');
    await restoreFromSnapshots(scene);
    await scene.boot(...holders);
    assert.deepEqual(await scene.both(), ['new', 'new']);
    assert.equal(await scene.transact(putBoth, 'replica1'), 'applied');
  });
});

describe('a committed transaction that is not stored yet', () => {
  it('is whole in an export', async () => {
    const scene = await Scene.start();
    await scene.storeHalf();
    assert.deepEqual(await scene.export(), ['10=new', '20=new']);
  });

  it('is discarded by a snapshot restore, with its intents and hints', async () => {
    const scene = await startOperated('HINTED-HANDOFF');
    const missed = scene.lose({ step: ['decide', 'publish'], to: 'replica2' });
    const stores = scene.hold({ step: 'store' });
    void scene.begin(putBoth, 'replica0');
    await stores.reached();
    await scene.time.until(() => scene.cluster.hints('replica0', 'replica2') > 0, 1_000);
    await restoreFromSnapshots(scene);
    for (const gate of [missed, stores]) gate.open();
    await scene.boot(...holders);
    assert.deepEqual(scene.withIntents(), []);
    await scene.time.advance(25_000);
    assert.deepEqual(await scene.both(), ['old', 'old']);
  });
});

describe('no user', () => {
  const context = { timeoutMs: 2_000 };
  const refusal = { code: 'INVALID_KEY', message: /reserved for transactions/ };
  const key = decisionKeyOf(first, new Uint8Array(16));

  async function withDecision() {
    const scene = await startOperated();
    const { position } = await scene.time.settle(watchUntilCurrent(scene));
    scene.lose({ step: 'delete' });
    assert.equal(await scene.transact(putBoth, 'replica0'), 'applied');
    await scene.time.advance(100);
    assert.deepEqual(scene.withCommits(), holders);
    return { scene, position };
  }

  it('sees a decision in a list, an export or a watch', async () => {
    const { scene, position } = await withDecision();
    const lines = ['10=new', '20=new'];
    for (const level of ['ONE', 'QUORUM'] as const)
      assert.deepEqual(await scene.list(level), lines);
    assert.deepEqual(await scene.export(), lines);
    for (const from of [position, undefined])
      assert.deepEqual((await scene.time.settle(watchUntilCurrent(scene, from))).lines, lines);
  });

  it('sees a decision among the entries of a node', async () => {
    const { scene } = await withDecision();
    const request = { limit: 0, pageToken: Buffer.of(), withCoverage: true };
    const pages = scene.cluster.ask('replica0', (handlers) =>
      Array.fromAsync(handlers.listEntries(request, { onCancel: () => undefined })),
    );
    const entries = (await scene.time.settle(pages)).flatMap((page) => page.entries);
    assert.equal(entries.length, [first, second].length);
  });

  it('reads or writes a decision by its key', async () => {
    const scene = await Scene.start();
    const { coordinator, ring } = scene.parts('replica0');
    const handlers = keyHandlers(coordinator, ring);
    const request = { key, level: 'QUORUM', isExplained: false } as const;
    const value = textValue('forged');
    for (const call of [
      () => handlers.get({ ...request, kind: 'get' }, context),
      () => handlers.put({ ...request, kind: 'put', value }, context),
      () => handlers.delete({ ...request, kind: 'delete', value: undefined }, context),
      () => coordinator.transact([{ key, write: { value } }], 2_000),
    ])
      await assert.rejects(scene.time.settle(Promise.try<unknown, []>(call)), refusal);
  });

  it('imports a decision', async () => {
    const scene = await startOperated();
    const { version } = await scene.unchanged(first);
    const record = { version, value: textValue('forged') };
    const entries = [entryToWire({ key, record }, scene.cluster.ring)];
    const imported = scene.cluster.ask('replica0', (handlers) =>
      handlers.importEntries({ entries, asNew: true, overwrite: false, dryRun: false }, context),
    );
    await assert.rejects(scene.time.settle(imported), refusal);
  });
});
