/**
 * A service that checks each feature of a released client. It must run on Node.js 20, so it loads no
 * module of this build.
 *
 *     node released-client-main.js RELEASE_PROGRAM TARGET OPTIONS_AS_JSON
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { promisify } from 'node:util';
import session from 'express-session';
import { Keyv } from 'keyv-5';
import { createStorage } from 'unstorage';
import { importLibrary } from './released-library.ts';

const [program = '', target = '', options = ''] = process.argv.slice(2);
const library = await importLibrary(program);
const client = await library.QuorateClient.connect(target, {
  ...JSON.parse(options),
  timeoutMs: 30_000,
  connectTimeoutMs: 30_000,
});
const ttlMs = 600_000;

await checkValues();
await checkConditionalWrites();
await checkLists();
await checkWatches();
await checkRecipes();
await checkAdapters();
await client.close();
process.stdout.write(`passed on Node.js ${process.versions.node}\n`);

async function checkValues(): Promise<void> {
  const values = ['grüße', { list: [1.5, null], id: 2n ** 63n + 1n }, 'x'.repeat(200_000)];
  for (const consistency of ['ONE', 'QUORUM', 'ALL'] as const) {
    for (const value of values) {
      await client.put('value', value, { consistency });
      assert.deepEqual(await client.get('value', { consistency: 'ALL' }), value);
    }
  }
  await client.put('bytes', Uint8Array.of(0, 255), { ttlMs });
  assert.deepEqual([...((await client.view(library.bytes).get('bytes')) ?? [])], [0, 255]);
  assert.equal(await client.expire('bytes', Infinity), true);
  assert.equal(await client.ttl('bytes'), Infinity);
  await client.delete('bytes');
  assert.equal(await client.exists('bytes'), false);
  await assert.rejects(client.increment('value'), { mayHaveApplied: false });
}

async function checkConditionalWrites(): Promise<void> {
  assert.equal((await client.put('seat', 'Ada', { ifAbsent: true })).applied, true);
  assert.equal((await client.put('seat', 'Bob', { ifAbsent: true })).current?.value, 'Ada');
  const { version: ifVersion } = await client.getEntry('seat');
  assert.equal((await client.put('seat', 'Eve', { ifVersion })).applied, true);
  assert.equal((await client.delete('seat', { ifVersion })).applied, false);
  const add = () => [
    client.update<number>('sum', (sum = 0) => sum + 1),
    client.increment('hits', 2),
  ];
  await Promise.all([add(), add(), add()].flat());
  assert.deepEqual(await client.getMany(['sum', 'hits'], { consistent: true }), [3, '6']);
}

async function checkLists(): Promise<void> {
  const keys = Array.from({ length: 150 }, (_, index) => `row:${100 + index}`);
  await client.putMany(keys.map((key) => [key, key] as const));
  const list = async (range: { reverse?: boolean; limit?: number }) => {
    const values: unknown[] = [];
    for await (const { value } of client.list({ prefix: 'row:', ...range })) values.push(value);
    return values;
  };
  assert.deepEqual(await list({}), keys);
  assert.deepEqual(await list({ reverse: true }), keys.toReversed());
  assert.deepEqual(await list({ reverse: true, limit: 2 }), ['row:249', 'row:248']);
  await client.deleteMany(keys.slice(1));
  assert.deepEqual(await list({}), ['row:100']);
}

async function checkWatches(): Promise<void> {
  await client.put('config:theme', 'dark');
  const mirror = client.mirror('config:');
  await mirror.ready;
  assert.equal(mirror.get('config:theme'), 'dark');
  const changed = once(mirror, 'change');
  const events: string[] = [];
  for await (const { type } of client.watch({ prefix: 'config:', includeCurrent: true })) {
    events.push(type);
    if (type === 'current') await client.delete('config:theme');
    if (type === 'delete') break;
  }
  // A watch may repeat a recent change.
  assert.deepEqual([...new Set(events)], ['put', 'current', 'delete']);
  await changed;
  assert.equal(mirror.get('config:theme'), undefined);
  mirror.close();
}

async function checkRecipes(): Promise<void> {
  const tokens: string[] = [];
  const hold = () =>
    client.lock('job', { ttlMs }, async ({ token }) => {
      tokens.push(token);
      assert.deepEqual(await client.tryLock('job', () => {}), { ran: false });
    });
  await Promise.all([hold(), hold()]);
  assert.deepEqual(tokens, [...new Set(tokens)].toSorted());
  const shutdown = new AbortController();
  await client.lead('mailer', { signal: shutdown.signal }, () => shutdown.abort());
  for (const ran of [true, false]) assert.equal((await client.runOnce('mail', () => {})).ran, ran);
  for (const receipt of [1, 2])
    assert.deepEqual(await client.claim('paid', () => receipt), { done: true, answer: 1 });
  const registration = await client.register('service:api', 'here', { ttlMs });
  assert.equal(await client.get('service:api'), 'here');
  await registration.close();
  assert.equal(await client.get('service:api'), undefined);
}

async function checkAdapters(): Promise<void> {
  const sessions = library.sessionStore(session, client);
  const data = { cookie: Object.assign(new session.Cookie(), { maxAge: ttlMs }), user: 'ada' };
  await promisify(sessions.set)('id', data);
  await promisify(sessions.touch)('id', data);
  assert.equal(Object(await promisify(sessions.get)('id')).user, 'ada');

  const limits = library.rateLimitStore(client);
  limits.init({ windowMs: ttlMs });
  for (const hits of [1, 2]) assert.equal((await limits.increment('ada')).totalHits, hits);

  const cache = new Keyv({ store: library.keyvStore(client), throwOnErrors: true });
  await cache.set('user', { name: 'Ada' }, ttlMs);
  assert.deepEqual(await cache.get('user'), { name: 'Ada' });
  await cache.clear();
  assert.equal(await cache.get('user'), undefined);

  const storage = createStorage({ driver: library.unstorageDriver(client) });
  await storage.setItem('users/ada', { admin: true });
  assert.deepEqual(await storage.getKeys(), ['users:ada']);
  assert.deepEqual(await storage.getItem('users/ada'), { admin: true });

  const run = 'clean-up:2024-01-01T03:00:00.000Z';
  for (const isFirst of [true, false])
    assert.equal(await library.runCoordinator(client).shouldRun(run), isFirst);
}
