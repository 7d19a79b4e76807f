/** Signals and disposal of recipes, mirrors and watches, with the real client on simulated nodes. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { describe, it } from 'node:test';
import { type QuorateClient, QuorateError, text } from '../../../../src/client/index.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster));
  const controller = new AbortController();
  const abort = () => controller.abort('stop');
  return { cluster, time, client, signal: controller.signal, abort };
}

type Recipe = (client: QuorateClient, signal: AbortSignal, work: () => void) => Promise<unknown>;

const recipes: Record<string, Recipe> = {
  'claim:a': (client, signal, work) => client.claim('a', { signal }, work),
  'once:a': (client, signal, work) => client.runOnce('a', { signal }, work),
  registered: (client, signal, work) => client.register('registered', 'up', { signal }).then(work),
};

for (const [key, recipe] of Object.entries(recipes)) {
  describe(`the signal of the recipe that writes ${key}`, () => {
    const refusal = { code: 'CANCELLED', mayHaveApplied: false, cause: 'stop' };

    it('withdraws a write that has not been sent', async () => {
      const { time, client, signal, abort } = await start();
      const queued = assert.rejects(recipe(client, signal, assert.fail), refusal);
      abort();
      await time.settle(queued);
      await time.settle(assert.rejects(recipe(client, signal, assert.fail), refusal));
      await time.advance(100);
      assert.equal((await time.settle(client.getEntry(key))).version, '');
    });

    it('undoes a write that was sent, even if the client closes at once', async () => {
      const { cluster, time, client, signal, abort } = await start();
      const outcome = { ...refusal, mayHaveApplied: true };
      const sent = assert.rejects(recipe(client, signal, assert.fail), outcome);
      await time.advance(0.01);
      abort();
      await time.settle(sent.then(() => client.close()));
      const reader = await time.settle(connectClient(cluster));
      const { value, version } = await time.settle(reader.getEntry(key));
      assert.deepEqual([value, version === ''], [undefined, false]);
      assert.deepEqual(getEventListeners(signal, 'abort'), []);
    });

    it('ends the wait during an outage, and names the outage', async () => {
      const { cluster, time, client, signal, abort } = await start();
      for (const node of cluster.names) cluster.network.isolate(node);
      await time.advance(5_000);
      const waiting = recipe(client, signal, assert.fail).catch(QuorateError.from);
      await time.advance(700);
      abort();
      const { code, details } = QuorateError.from(await time.settle(waiting, 10));
      assert.deepEqual([code, 'lastFailure' in details], ['CANCELLED', true]);
      cluster.network.heal();
      await time.advance(5_000);
      assert.equal(await time.settle(client.get(key)), undefined);
    });

    it('has no effect once the wait is over', async () => {
      const { time, client, signal, abort } = await start();
      await time.settle(
        recipe(client, signal, () => {
          assert.deepEqual(getEventListeners(signal, 'abort'), []);
          abort();
        }),
      );
      await time.advance(12_000);
      assert.ok(await time.settle(client.exists(key)));
    });
  });
}

describe('a mirror', () => {
  it('is closed by its signal or by using', async () => {
    const { time, client, signal, abort } = await start();
    const mirrors = [client.mirror('', { signal })];
    {
      using disposed = client.mirror('', { signal });
      mirrors.push(disposed);
      await time.settle(Promise.all(mirrors.map(({ ready }) => ready)));
    }
    const loading = client.mirror('', { signal });
    abort();
    for (const { ready } of [loading, client.mirror('', { signal })])
      await time.settle(assert.rejects(ready, { code: 'CANCELLED', cause: 'stop' }));
    await time.settle(client.put('a', 'x'));
    await time.advance(1_000);
    for (const { size, problem } of mirrors)
      assert.deepEqual([size, problem?.code], [0, 'CANCELLED']);
    assert.deepEqual(getEventListeners(signal, 'abort'), []);
  });

  it("of a view has the view's keys and values", async () => {
    const { time, client } = await start();
    await time.settle(
      client.putMany(Object.entries({ 'v:a1': 'x', 'v:b': 'y', 'v:a2': 7, w: 'z' })),
    );
    const invalid: unknown[] = [];
    const view = client.view(text, { prefix: 'v:', onInvalidValue: (_, key) => invalid.push(key) });
    const [all, some] = [view.mirror(), view.mirror('a')];
    await time.settle(Promise.all([all.ready, some.ready]));
    assert.deepEqual(Object.fromEntries(all), { a1: 'x', b: 'y' });
    assert.deepEqual(Object.fromEntries(some), { a1: 'x' });
    assert.deepEqual(invalid, ['a2', 'a2']);
    const strict = client.view(text, { prefix: 'v:' }).mirror();
    await time.settle(assert.rejects(strict.ready, { code: 'INVALID_VALUE' }));
  });
});

it('await using ends a watch that is waiting for a change', async () => {
  const { time, client, signal } = await start();
  const read = async () => {
    await using watch = client.watch({}, { signal });
    const changes = watch[Symbol.asyncIterator]();
    await changes.next();
    return { pending: changes.next() };
  };
  const { pending } = await time.settle(read());
  assert.equal((await pending).done, true);
  assert.deepEqual(getEventListeners(signal, 'abort'), []);
});
