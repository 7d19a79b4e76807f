/** The current adapters and recipes on keys that released ones stored; see application-data.ts. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import session from 'express-session';
import { Keyv } from 'keyv-5';
import { createStorage } from 'unstorage';
import { rateLimitStore } from '../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../src/client/adapters/express-session.ts';
import { keyvStore, migrateKeyvKeys } from '../../../src/client/adapters/keyv.ts';
import { runCoordinator } from '../../../src/client/adapters/node-cron.ts';
import { unstorageDriver } from '../../../src/client/adapters/unstorage.ts';
import { bytes, json, QuorateClient } from '../../../src/client/index.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
import { runCli } from '../../support/processes.ts';
import {
  cronRun,
  holderHost,
  leaderLabel,
  lifetimeMs,
  longLimitKey,
  registration,
} from './application-data.ts';
import {
  fixtureOpenTimeMs,
  GoldenFixture,
  shiftWallClock,
  skipIfSuperseded,
} from './golden-fixture.ts';

/** Oldest first. The slow suite opens the backups of the latest fixture only. */
const fixtures = [
  'format-5-zones',
  'format-5-change-log',
  'format-5-revocations',
  'format-5-moved-address',
  'format-5-clock-confirmation',
  'format-5-0.7.0',
  'format-5-1.0.0',
  'format-5-1.0.1',
  'format-5-1.0.2',
  'format-5-2.0.0',
];

const openers: Readonly<Record<string, (fixture: GoldenFixture) => Promise<unknown>>> = {
  'data directories': (fixture) => fixture.start('data'),
  snapshots: (fixture) => fixture.start('snapshots', () => ({ restore: true })),
  export: async (fixture) => {
    await fixture.start('empty');
    const words = ['import', fixture.path('export.ndjson'), '-s', fixture.address];
    const { code, stderr } = await runCli(words);
    assert.equal(code, 0, stderr);
  },
};

const checks: Readonly<
  Record<string, (client: QuorateClient, fixture: GoldenFixture) => Promise<void>>
> = {
  'sessions keep their data and cookies': checkSessions,
  'rate limits keep their hits and windows': checkRateLimits,
  'Keyv finds each key layout': checkKeyv,
  'unstorage finds items and metadata': checkUnstorage,
  'counters, updates and views continue from their values': checkValues,
  'jobs, cron runs and claims are not repeated': checkJobs,
  'leases stay held, and later fencing tokens are greater': checkLeases,
};

describe('keys that adapters and recipes stored', () => {
  // Keyv and the session adapter compare expiry times with the clock of this process.
  before(() => shiftWallClock(fixtureOpenTimeMs));

  for (const name of fixtures) {
    for (const [source, open] of Object.entries(openers)) {
      const isOlderBackup = name !== fixtures.at(-1) && source !== 'data directories';
      const skip = (isOlderBackup && skipUnlessLong) || skipIfSuperseded(name);
      it(`are usable from the ${source} of ${name}`, { skip }, async (t) => {
        const fixture = new GoldenFixture(t, name);
        await open(fixture);
        const client = await QuorateClient.connect(fixture.address, { timeoutMs: 10_000 });
        try {
          for (const [title, check] of Object.entries(checks))
            await t.test(title, () => check(client, fixture));
          if (registration.key in fixture.manifest.atKill)
            await t.test('registrations, labels and waiters of LockService are found', () =>
              checkDiscovery(client, fixture),
            );
        } finally {
          await client.close();
        }
      });
    }
  }
});

async function checkSessions(client: QuorateClient, { manifest }: GoldenFixture): Promise<void> {
  const store = sessionStore(session, client);
  const get = promisify(store.get) as (id: string) => Promise<session.SessionData | null>;
  const stored = (id: string) =>
    JSON.parse(manifest.atKill[`session:${id}`]?.value?.slice('text:'.length) ?? assert.fail(id));
  const expected = Object.fromEntries(
    ['browser', 'remembered', 'touched'].map((id) => [id, stored(id)]),
  );
  assert.deepEqual({ ...Object(await promisify(store.all)()) }, expected);
  assert.equal(await get('destroyed'), null);
  for (const id of Object.keys(expected)) {
    const loaded = (await get(id)) ?? assert.fail(id);
    assert.deepEqual(loaded, expected[id]);
    await promisify(store.set)(id, Object.assign(loaded, { visits: 1 }));
    assert.deepEqual(await get(id), { ...expected[id], visits: 1 });
  }
}

async function checkRateLimits(client: QuorateClient, { manifest }: GoldenFixture): Promise<void> {
  const store = rateLimitStore(client);
  store.init({ windowMs: lifetimeMs });
  const { totalHits, resetTime } = await store.increment('ada');
  assert.equal(totalHits, 3);
  assert.equal(Number(resetTime), manifest.atKill['limit:ada']?.expireTimeMs);
  assert.equal((await store.get(longLimitKey))?.totalHits, 1);
}

async function checkKeyv(client: QuorateClient): Promise<void> {
  const open = (namespace: string, useKeyPrefix = true) =>
    new Keyv({ store: keyvStore(client), namespace, useKeyPrefix, throwOnErrors: true });
  assert.deepEqual(await open('cache').get(['user', 'avatar']), [
    { name: 'Ada' },
    Buffer.from([0, 255]),
  ]);
  assert.equal(await open('').get('size'), 'large');
  await assert.rejects(migrateKeyvKeys(client, ['legacy-entry'], 'cleared'), /has been cleared/);
  await migrateKeyvKeys(client, ['legacy-entry'], 'plain');
  assert.equal(await open('cleared', false).get('legacy-entry'), undefined);
  const plain = open('plain', false);
  assert.deepEqual(await plain.get(['colour', 'legacy-entry']), ['blue', 'old']);
  await plain.clear();
  assert.equal(await plain.get('colour'), undefined);
}

async function checkUnstorage(client: QuorateClient): Promise<void> {
  const storage = createStorage({ driver: unstorageDriver(client) });
  assert.deepEqual(await storage.getKeys(), ['banner', 'logo', 'users:ada']);
  assert.deepEqual(await storage.getItem('users/ada'), { admin: true });
  assert.equal((await storage.getMeta('users/ada'))['owner'], 'ops');
  assert.equal(await storage.getItem('banner'), 'hello');
  assert.deepEqual(await storage.getItemRaw('logo'), Buffer.from([0, 255]));
}

async function checkValues(client: QuorateClient): Promise<void> {
  assert.equal((await client.increment('visits')).value, 43);
  await client.update<{ left: number }>('stock', (stock) => ({ left: (stock?.left ?? 0) - 1 }));
  assert.deepEqual(await client.get('stock'), { left: 2 });
  assert.deepEqual(await client.view(json(), { prefix: 'profile:' }).get(42), { name: 'Ada' });
  const blob = await client.view(bytes, { prefix: 'blob:' }).get('raw');
  assert.deepEqual([...(blob ?? [])], [1, 2]);
}

async function checkJobs(client: QuorateClient): Promise<void> {
  const repeat = () => assert.fail('the work ran again');
  assert.equal(await runCoordinator(client).shouldRun(cronRun), false);
  assert.deepEqual(await client.runOnce('newsletter', repeat), { ran: false });
  assert.deepEqual(await client.claim('paid', repeat), { done: true, answer: { receipt: 7 } });
  assert.deepEqual(await client.claim('pending', repeat), { done: false });
}

async function listLocks({
  address,
}: GoldenFixture): Promise<readonly { name: string; holder: string; waiters?: number }[]> {
  const { stdout } = await runCli(['locks', '-s', address, '--output=json']);
  return JSON.parse(stdout).locks;
}

async function checkDiscovery(client: QuorateClient, fixture: GoldenFixture): Promise<void> {
  const rows = new Map((await listLocks(fixture)).map((row) => [row.name, row]));
  assert.equal(rows.get('api')?.holder.startsWith(leaderLabel), true);
  assert.equal(rows.get('service')?.waiters, 1);

  const { key, value } = registration;
  assert.deepEqual(await client.get(key), value);
  const successor = await client.register(key, 'restarted');
  assert.equal(await client.get(key), 'restarted');
  await successor.close();
  assert.equal(await client.get(key), undefined);
}

async function checkLeases(client: QuorateClient, fixture: GoldenFixture): Promise<void> {
  const tokens = fixture.manifest.fencingTokens ?? assert.fail();
  const rows = await listLocks(fixture);
  assert.deepEqual(
    rows
      .filter(({ name }) => name !== 'service' && name !== 'api')
      .map(({ name, holder, waiters }) => [name, holder.split(':')[0], waiters]),
    [
      ['held', holderHost, 1],
      ['mailer', holderHost, undefined],
    ],
  );

  const takeOver = () => assert.fail('the lease has a second holder');
  const signal = AbortSignal.timeout(500);
  await Promise.all([
    assert.rejects(client.lock('held', { signal }, takeOver), { code: 'CANCELLED' }),
    client.lead('mailer', { signal }, takeOver),
  ]);

  await Promise.all([client.delete('lock:held'), client.delete('lead:mailer')]);
  const assertAfter = (earlier: string, token: string) =>
    assert.ok(token > earlier, `${token} follows ${earlier}`);
  await Promise.all([
    client.lock('held', ({ token }) => assertAfter(tokens.heldLock, token)),
    client.lock('released', ({ token }) => assertAfter(tokens.releasedLock, token)),
    client.lead('mailer', {}, (_, token) => assertAfter(tokens.leader, token)),
  ]);
}
