/** `migrateKeyvKeys` on the entries that the client and the adapter of 0.1.0 write. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Keyv } from 'keyv-5';
import { keyvStore, migrateKeyvKeys } from '../../../src/client/adapters/keyv.ts';
import type { QuorateClient } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { releaseProgram, skipWithoutRelease } from './release-build.ts';

const commit = 'f59b9b3';

describe('the Keyv entries of 0.1.0', { skip: skipWithoutRelease(commit) }, () => {
  let cluster: TestCluster;
  let client: QuorateClient;
  let oldClient: QuorateClient;
  let oldKeyvStore: typeof keyvStore;

  before(async () => {
    const program = pathToFileURL(releaseProgram(commit));
    const load = (path: string) => import(new URL(`../client/${path}.js`, program).href);
    cluster = await TestCluster.start({ nodes: 1 });
    client = await cluster.connect({ timeoutMs: 10_000, consistency: 'ONE' });
    oldClient = await (await load('typed/index')).QuorateClient.connect(cluster.connectionString, {
      timeoutMs: 10_000,
    });
    oldKeyvStore = (await load('adapters/keyv')).keyvStore;
  });
  after(async () => {
    await oldClient?.close();
    await cluster.stop();
  });

  for (const [namespace, prefix] of [
    ['', 'keyv##unprefixed:'],
    ['cache', 'cache:#unprefixed:'],
  ] as const) {
    it(`are copied to ${prefix}`, async () => {
      const options = { namespace, useKeyPrefix: false, throwOnErrors: true };
      const old = new Keyv({ ...options, store: oldKeyvStore(oldClient) });
      const current = new Keyv({ ...options, store: keyvStore(client) });
      const entries = {
        user: { name: 'Ada' },
        kö: Buffer.of(0, 255),
        'cache:a': 1,
        ['x'.repeat(1_024)]: 2,
      };
      for (const [key, value] of Object.entries(entries)) await old.set(key, value);
      await old.set('expiring', 3, 3_600_000);
      await old.set('unnamed', 4);
      await old.set('replaced', 'old');
      await current.set('replaced', 'new');
      const keys = [...Object.keys(entries), 'expiring', 'replaced', 'absent'];
      const raw = await client.getMany(keys);

      assert.equal(await migrateKeyvKeys(client, keys, namespace), namespace ? 3 : 4);
      assert.deepEqual(await current.getMany(keys), [
        ...Object.values(entries),
        3,
        'new',
        undefined,
      ]);
      assert.equal(await current.get('unnamed'), undefined);
      assert.deepEqual(await client.getMany(keys), raw);
      for (const key of ['user', 'expiring']) {
        const [source, copy] = [await client.getEntry(key), await client.getEntry(prefix + key)];
        assert.equal(copy.expireTimeMs, source.expireTimeMs);
      }
      assert.equal(await migrateKeyvKeys(client, keys, namespace), 0);

      await current.clear();
      const refusal = await migrateKeyvKeys(client, keys, namespace).catch(String);
      assert.equal(await current.get('user'), undefined);
      const [, marker = ''] = /delete the key "(.*)"/.exec(String(refusal)) ?? [];
      await client.delete(marker);
      assert.equal(await migrateKeyvKeys(client, ['user'], namespace), 1);
    });
  }

  it('are not copied after an abort', async () => {
    const migration = migrateKeyvKeys(client, ['user'], undefined, { signal: AbortSignal.abort() });
    await assert.rejects(migration, { code: 'CANCELLED', mayHaveApplied: false });
  });

  it('are not copied if an argument has the wrong type', async () => {
    await assert.rejects(migrateKeyvKeys(client, 'user' as never), /array of strings/);
    await assert.rejects(migrateKeyvKeys(client, ['user'], {} as never), /namespace must be/);
  });
});
