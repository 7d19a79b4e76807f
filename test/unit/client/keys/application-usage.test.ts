/** Views and options as applications use them. Compiling this file is part of the test. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import {
  type BasicKeyView,
  type ConsistencyLevel,
  json,
  QuorateClient,
  text,
} from '../../../../src/client/index.ts';
import { TestCluster } from '../../../../src/testing/index.ts';

let cluster: TestCluster;
let client: QuorateClient;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

describe('a program', () => {
  it('can substitute a four-method fake for a view', async () => {
    const real: BasicKeyView<string> = client.view(text);
    const fake: BasicKeyView<string> = {
      get: (key) => real.get(key),
      getEntry: (key) => real.getEntry(key),
      put: (key, value) => real.put(key, value),
      delete: (key) => real.delete(key),
    };
    await fake.put('fake', 'x');
    assert.equal(await fake.get('fake'), 'x');
  });

  it('stores through json() what JSON.stringify produces', async () => {
    class Order {
      readonly at = new Date(7);
      readonly lines = [1, undefined, () => 1, Object(2)];
      readonly total = () => 1;
    }
    const orders = client.view(json<Order>());
    await orders.put('order', new Order());
    assert.deepEqual(await orders.get('order'), JSON.parse(JSON.stringify(new Order())));
    await assert.rejects(client.put('order', new Order()), { code: 'INVALID_VALUE' });
    await assert.rejects(client.view(text).get('order'), { code: 'INVALID_VALUE' });
  });
});

describe('settings taken from the environment', () => {
  it('may be a bare address and a lower-case level', async () => {
    const options = { consistency: 'quorum' as ConsistencyLevel };
    const bare = await QuorateClient.connect(cluster.address('replica0'), options);
    try {
      await bare.increment('level:a');
      await bare.increment('level:a', 1, options);
      const view = bare.view(text, { prefix: 'level:', ...options });
      assert.equal(await view.get('a'), '2');
      assert.equal(await view.clear(options), 1);
      const two = { consistency: 'Two' as ConsistencyLevel };
      await assert.rejects(bare.get('a', two), { code: 'LEVEL_UNREACHABLE' });
    } finally {
      await bare.close();
    }
  });
});
