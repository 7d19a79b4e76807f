/** Adapters and recipes pass on the integers that the client reads as a `bigint`. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { promisify } from 'node:util';
import session from 'express-session';
import { Keyv } from 'keyv-5';
import { createStorage } from 'unstorage';
import { sessionStore } from '../../../../src/client/adapters/express-session.ts';
import { keyvStore, migrateKeyvKeys } from '../../../../src/client/adapters/keyv.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import { register } from '../../../../src/client/recipes/registration.ts';
import { MemoryKeys } from '../../../support/client/memory-keys.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';

const payment = { id: 1_234_567_890_123_456_789n, atNs: 1_800_000_000_000_000_000n, limit: 1e18 };

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  return { time: cluster.time, client: await cluster.time.settle(connectClient(cluster)) };
}

it('unstorage reads and writes a raw value with a long integer', async () => {
  const { time, client } = await start();
  const storage = createStorage({ driver: unstorageDriver(client) });
  await time.settle(storage.setItemRaw('a', payment));
  const reads = [storage.getItem('a'), storage.getItemRaw('a'), client.get('storage:a')];
  assert.deepEqual(await time.settle(Promise.all(reads)), [payment, payment, payment]);
});

it('Keyv migrates and reads an unserialized entry with a long integer', async () => {
  const { time, client } = await start();
  await time.settle(client.put('a', { value: payment }));
  assert.equal(await time.settle(migrateKeyvKeys(client, ['a'])), 1);
  const keyv = new Keyv({ store: keyvStore(client), namespace: '', throwOnErrors: true });
  keyv.deserialize = undefined;
  assert.deepEqual(await time.settle(keyv.get('a')), payment);
});

it('Keyv and unstorage return the large numbers of serialized values as numbers', async () => {
  const { time, client } = await start();
  const value = { limit: 1e18 };
  const keyv = new Keyv({ store: keyvStore(client), throwOnErrors: true });
  const storage = createStorage({ driver: unstorageDriver(client) });
  await time.settle(Promise.all([keyv.set('a', value), storage.setItem('a', value)]));
  const reads = [keyv.get('a'), storage.getItem('a')];
  assert.deepEqual(await time.settle(Promise.all(reads)), [value, value]);
});

it('duplicates of a claim get the long integers of its result', async () => {
  const { time, client } = await start();
  await time.settle(client.claim('a', () => payment));
  assert.deepEqual(await time.settle(client.claim('a', () => 0)), { done: true, answer: payment });
});

it('a registration keeps its value as reads return it, to recognize its own writes', async () => {
  const keys = new MemoryKeys();
  await keys.time.settle(register(keys.process('p'), 'a', { ...payment, shard: 5n }, {}, 2_000));
  assert.deepEqual(keys.valueOf('a'), { ...payment, shard: 5 });
});

it('a session is saved with the digits that it was loaded with', async () => {
  const { time, client } = await start();
  const store = sessionStore(session, client);
  const stored = (id: bigint) =>
    `{"cookie":{},"id":${id},"at":${payment.atNs},"max":1e+18,"tax":1.10}`;
  const loads = [
    () => promisify(store.get)('a'),
    async () => Object(await promisify(store.all)()).a,
  ];
  for (const load of loads) {
    await time.settle(client.put('session:a', stored(payment.id)));
    const loaded = await time.settle(load());
    assert.deepEqual([loaded.at, loaded.max], [1.8e18, 1e18]);
    for (const id of ['a', 'a', 'copy']) {
      await time.settle(promisify(store.set)(id, loaded));
      assert.equal(await time.settle(client.get(`session:${id}`)), stored(payment.id));
      await time.settle(client.put('session:a', stored(7n)));
    }
  }
});
