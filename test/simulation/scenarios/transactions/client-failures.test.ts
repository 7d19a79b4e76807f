/** What the typed client reports if one step of a transaction fails. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { text } from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';
import { first, holders, Scene, second } from './scene.ts';

const [a, b] = [Uint8Array.of(first), Uint8Array.of(second)];
const receipt = { prefix: 'receipt:' };

async function start() {
  const scene = await Scene.start();
  return { scene, time: scene.time, client: await scene.time.settle(connectClient(scene.cluster)) };
}

describe('the typed client', () => {
  it('writes nothing if the callback has caught the failure of a read', async () => {
    const { scene, time, client } = await start();
    const reads = scene.lose({ step: 'read', key: second });
    const call = client.transaction(
      async (tx) => {
        const [read] = await Promise.allSettled([tx.get(b)]);
        reads.open();
        tx.put(b, read.status, { keepTtl: false });
      },
      { timeoutMs: 10_000 },
    );
    await assert.rejects(time.settle(call), { mayHaveApplied: false });
    assert.equal(await scene.get(second), 'old');
  });

  it('reports "applied" from a receipt only once every record is stored', async () => {
    const { scene, time, client } = await start();
    const stores = scene.hold({ step: 'store', key: second });
    const steps = [a, b].map((key) => ({ key, put: 'new' }));
    const call = client.transact(steps, { receipt, timeoutMs: 10_000 });
    await stores.reached();
    const coordinator = scene.sent.findLast(({ step }) => step === 'store')?.from ?? '';
    scene.cluster.kill(coordinator);
    stores.open();
    assert.ok((await time.settle(call)).applied);
    const live = holders.filter((node) => node !== coordinator);
    assert.ok(live.filter((node) => scene.cluster.held(node, second) === 'new').length >= 2);
  });

  it('says that a cancelled transaction was not applied', async () => {
    const { scene, time, client } = await start();
    const decision = scene.hold({ step: 'decide' });
    const call = client.transact([{ key: a, put: 1 }], { receipt, timeoutMs: 4_000 });
    const failed = assert.rejects(call, { mayHaveApplied: false, message: /was not applied/ });
    await time.advance(1_990);
    decision.open();
    await time.settle(failed);
  });

  it('does not blame conflicts for a slow callback', async () => {
    const { time, client } = await start();
    const call = client.transaction((tx) => time.sleep(3_000).then(() => tx.put(a, 1)), {
      timeoutMs: 2_000,
    });
    await assert.rejects(time.settle(call), /timed out before its commit/);
  });

  it('ends at its timeout although the callback hangs', async () => {
    const { scene, time, client } = await start();
    const startMs = time.nowMs;
    const call = client.transaction(async (tx) => {
      tx.put(a, (await tx.get(b)) ?? '');
      await new Promise(() => undefined);
    });
    await assert.rejects(time.settle(call), { code: 'WRITE_TIMEOUT', mayHaveApplied: false });
    assert.equal(time.nowMs - startMs, 2_000);
    assert.equal(await scene.get(first), 'old');
  });

  it('does not validate the reads of a hanging callback if its timer fires early', async () => {
    const scene = await Scene.start();
    const host = new SimulatedHost(scene.time);
    const schedule = host.schedule.bind(host);
    host.schedule = (delayMs, callback) =>
      schedule(delayMs > 1_000 ? delayMs - 0.5 : delayMs, callback);
    const client = await scene.time.settle(connectClient(scene.cluster, {}, host));
    const call = client.transaction((tx) => tx.get(b).then(() => new Promise(() => undefined)));
    await assert.rejects(scene.time.settle(call), /timed out before its commit/);
  });

  it('refuses options that tx.get and tx.view would ignore', async () => {
    const { time, client } = await start();
    for (const [name, argument] of [
      ['get', a],
      ['view', client.view(text)],
    ] as const) {
      const call = client.transaction((tx) =>
        Reflect.apply(tx[name], tx, [argument, { prefix: 'u:' }]),
      );
      await assert.rejects(time.settle(call), new RegExp(`tx.${name} has no options`));
    }
  });
});
