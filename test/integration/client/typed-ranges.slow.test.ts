/** Lists and watches of `quorate/client` against real nodes. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { json, type QuorateClient, text } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

let cluster: TestCluster;
let client: QuorateClient;

before(async () => {
  cluster = await TestCluster.start();
  client = await cluster.connect({ timeoutMs: 10_000 });
});
after(() => cluster.stop());

describe('a typed client', () => {
  it('lists the keys under a prefix in order, with their values as they were put', async () => {
    await client.put('cart:b', { count: 2 });
    await client.put('cart:a', 'text');
    await client.put('cart:c', Buffer.of(0, 255));
    await client.put('card', 'no cart');
    const seen: (readonly [string, unknown])[] = [];
    for await (const { key, value } of client.list({ prefix: 'cart:' })) seen.push([key, value]);
    assert.deepEqual(seen, [
      ['cart:a', 'text'],
      ['cart:b', { count: 2 }],
      ['cart:c', Buffer.of(0, 255)],
    ]);
    const keys: string[] = [];
    const range = { start: 'cart:', end: 'cart:c', startAfter: 'cart:a', keysOnly: true } as const;
    for await (const entry of client.list(range)) {
      keys.push(entry.key);
      assert.equal('value' in entry, false);
    }
    assert.deepEqual(keys, ['cart:b']);
    assert.deepEqual(await client.getMany(['cart:a', 'none', 'card']), [
      'text',
      undefined,
      'no cart',
    ]);
  });

  it('scopes list, watch and clear to a view', async () => {
    const users = client.view(json<{ readonly age: number }>(), { prefix: 'user:' });
    await client.put('other', 'stays');
    for (let age = 1; age <= 30; age++) await users.put(age, { age });
    const ages: number[] = [];
    for await (const { value } of users.list({ limit: 3 })) ages.push(value.age);
    for await (const { value } of users.list({ limit: 2, reverse: true })) ages.push(value.age);
    assert.deepEqual(ages, [1, 10, 11, 9, 8]);
    for await (const change of users.watch({ key: 7, includeCurrent: true })) {
      if (change.type === 'put') assert.deepEqual([change.key, change.value], ['7', { age: 7 }]);
      else if (change.type === 'current') await users.delete(7);
      else {
        assert.equal(change.type, 'delete');
        break;
      }
    }
    assert.equal(await users.clear(), 29);
    for await (const { key } of users.list()) assert.fail(key);
    assert.equal(await client.get('other'), 'stays');
    await assert.rejects(client.view(text).clear(), { code: 'INVALID_ARGUMENT' });
  });

  it('receives every change, including those made while its node was down', async () => {
    const expected = Object.fromEntries(
      cluster.nodes.map((node) => [`config:${node}`, 'was down']),
    );
    const known = new Map<string, unknown>();
    const watching = (async () => {
      for await (const change of client.watch({ prefix: 'config:', includeCurrent: true })) {
        if (change.type === 'put') known.set(change.key, change.value);
        else if (change.type === 'delete') known.delete(change.key);
        else if (change.type === 'restart') known.clear();
        if (isDeepStrictEqual(Object.fromEntries(known), expected)) break;
      }
    })();
    for (const node of cluster.nodes) {
      await client.put(`config:${node}`, 'up');
      await cluster.kill(node);
      await client.put(`config:${node}`, 'was down');
      await client.put('config:gone', node);
      await cluster.restart(node);
      await client.delete('config:gone');
    }
    await watching;
  });
});
