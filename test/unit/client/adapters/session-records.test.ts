/** Touches in simulated time, where requests can start at the same instant. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { SessionRecords } from '../../../../src/client/adapters/session-records.ts';
import { text } from '../../../../src/client/index.ts';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

const lifetimeMs = 20_000;
const session = { cookie: { originalMaxAge: lifetimeMs } };

async function start(touchAfterMs: number) {
  const cluster = await SimulatedCluster.start();
  const { time } = cluster;
  const clock = new SimulatedHost(time);
  const client = await time.settle(connectClient(cluster, {}, clock));
  const records = new SessionRecords(client, clock, { ttlMsDefault: undefined, touchAfterMs });
  await time.settle(records.put('a', session));
  return { time, clock, client, records };
}

it('parallel requests renew their session with one put', async (test) => {
  const { time, clock, client, records } = await start(0);
  await time.settle(sleep(clock, 1_000));
  const loaded = await time.settle(client.getEntry<string>('a'));
  const put = test.mock.method(ClientKeyView.prototype, 'put');
  await time.settle(Promise.all([1, 2, 3, 4].map(() => records.touch('a', session, { loaded }))));
  assert.equal(put.mock.callCount(), 1);
  assert.ok(((await time.settle(client.ttl('a'))) ?? 0) > lifetimeMs - 500);
});

it('a session in use outlasts a touchAfterMs above its lifetime', async (test) => {
  const { time, clock, client, records } = await start(2 * lifetimeMs);
  const put = test.mock.method(ClientKeyView.prototype, 'put');
  for (let request = 0; request < 6; request++) {
    await time.settle(sleep(clock, 0.45 * lifetimeMs));
    const loaded = await time.settle(client.getEntry<string>('a'));
    assert.notEqual(loaded.value, undefined);
    await time.settle(records.touch('a', session, { loaded }));
  }
  assert.equal(put.mock.callCount(), 3);
});

it('a save does not read the session that its request has loaded', async (test) => {
  const { time, client, records } = await start(0);
  const loaded = await time.settle(client.getEntry<string>('a'));
  const getEntry = test.mock.method(ClientKeyView.prototype, 'getEntry');
  const changed = { ...session, visits: 1 };
  await time.settle(records.update('a', changed, { loaded }));
  assert.equal(getEntry.mock.callCount(), 0);
  assert.equal(await time.settle(client.get('a')), JSON.stringify(changed));
});

it('parallel saves and touches do not conflict with the writes of their own store', async (test) => {
  const { time, client, records } = await start(0);
  const loaded = await time.settle(client.getEntry<string>('a'));
  const put = test.mock.method(ClientKeyView.prototype, 'put');
  const changes = [1, 2].map((visits) => ({ ...session, visits }));
  const saves = changes.map((changed) => records.update('a', changed, { loaded }));
  await time.settle(Promise.all([...saves, records.touch('a', session, { loaded })]));
  assert.equal(put.mock.callCount(), 2);
  assert.equal(await time.settle(client.get('a')), JSON.stringify(changes[1]));
});

it('a save replaces an earlier save that its request has not seen, but not a logout', async () => {
  const { time, client, records } = await start(0);
  const loaded = await time.settle(client.getEntry<string>('a'));
  for (const visits of [1, 2]) {
    await time.settle(client.put('a', JSON.stringify({ ...session, visits: 0 })));
    const changed = { ...session, visits };
    await time.settle(records.update('a', changed, { loaded }));
    assert.equal(await time.settle(client.get('a')), JSON.stringify(changed));
  }
  await time.settle(client.delete('a'));
  await time.settle(records.update('a', session, { loaded }));
  assert.equal(await time.settle(client.get('a')), undefined);
});

for (const responseMs of [0.9 * lifetimeMs, 1.2 * lifetimeMs]) {
  it(`a response of ${responseMs} ms does not shorten a session that another request renewed`, async () => {
    const { time, clock, client, records } = await start(0);
    const expiringIn = (ms: number) => ({
      req: {},
      cookie: { originalMaxAge: ms, expires: new Date(clock.realtimeMs() + ms) },
    });
    const load = () => time.settle(records.get('a'));
    await time.settle(records.put('a', expiringIn(lifetimeMs)));
    const slow = { loaded: await load(), session: expiringIn(lifetimeMs) };
    await time.settle(sleep(clock, responseMs / 2));
    await time.settle(records.touch('a', expiringIn(lifetimeMs), { loaded: await load() }));
    const renewed = await load();
    await time.settle(sleep(clock, responseMs / 2));
    // After a save, the store no longer knows the entry that the request loaded.
    for (const loaded of [slow.loaded, undefined])
      await time.settle(records.touch('a', slow.session, { loaded }));
    assert.deepEqual(await load(), renewed);

    await time.settle(records.touch('a', expiringIn(-1_000), { loaded: renewed }));
    assert.equal(await time.settle(client.get('a')), undefined);
  });
}

for (const loweredMs of [0.1 * lifetimeMs, 0.9 * lifetimeMs]) {
  it(`a touch applies an originalMaxAge that its request lowered to ${loweredMs} ms and saved`, async () => {
    const { time, clock, client, records } = await start(0);
    const expiringIn = (ms: number) => ({
      req: {},
      cookie: { originalMaxAge: loweredMs, expires: new Date(clock.realtimeMs() + ms) },
    });
    await time.settle(records.update('a', expiringIn(lifetimeMs)));
    await time.settle(records.touch('a', expiringIn(loweredMs)));
    const ttlMs = Number(await time.settle(client.ttl('a')));
    assert.ok(ttlMs <= loweredMs + 100, `${ttlMs} ms are left`);
  });
}

it("a slow response does not shorten its own store's renewal if the machine's clock is ahead", async (test) => {
  const { time, clock, client, records } = await start(0);
  const realtimeMs = clock.realtimeMs.bind(clock);
  test.mock.method(clock, 'realtimeMs', () => realtimeMs() + 3_000);
  const renewal = () => ({
    req: {},
    cookie: { originalMaxAge: lifetimeMs, expires: new Date(clock.realtimeMs() + lifetimeMs) },
  });
  const slow = { loaded: await time.settle(records.get('a')), session: renewal() };
  await time.settle(sleep(clock, 5_000));
  await time.settle(records.touch('a', renewal(), { loaded: slow.loaded }));
  const renewed = await time.settle(client.getEntry('a'));
  await time.settle(records.touch('a', slow.session, { loaded: slow.loaded }));
  assert.deepEqual(await time.settle(client.getEntry('a')), renewed);
});

it("a change of the cookie outlasts conflicts with other instances' renewals", async (test) => {
  const { time, client, records } = await start(0);
  const loaded = await time.settle(records.get('a'));
  const { put } = ClientKeyView.prototype;
  async function putAfterRenewal(this: unknown, ...args: Parameters<typeof put>) {
    await put.call(this, 'a', JSON.stringify(session), { ttlMs: lifetimeMs });
    return put.apply(this, args);
  }
  test.mock.method(ClientKeyView.prototype, 'put', putAfterRenewal, { times: 4 });
  await time.settle(records.touch('a', { cookie: { originalMaxAge: 9 * lifetimeMs } }, { loaded }));
  assert.ok(Number(await time.settle(client.ttl('a'))) > 8 * lifetimeMs);
});

it('instances that make the same change of the cookie do not retry each other', async (test) => {
  const { time, clock, client } = await start(0);
  const loaded = await time.settle(client.getEntry<string>('a'));
  await time.settle(client.put('a', JSON.stringify(session), { ttlMs: lifetimeMs }));
  const put = test.mock.method(ClientKeyView.prototype, 'put');
  const touches = Array.from({ length: 8 }, () =>
    new SessionRecords(client, clock, { ttlMsDefault: undefined, touchAfterMs: 0 }).touch(
      'a',
      { cookie: { originalMaxAge: 9 * lifetimeMs } },
      { loaded },
    ),
  );
  await time.settle(Promise.all(touches));
  assert.ok(put.mock.callCount() <= 2 * touches.length);
});

/** A request loads the session `s:a`, which then expires. */
async function startExpired() {
  const { time, clock, client } = await start(0);
  const settings = { prefix: 's:', ttlMsDefault: undefined, touchAfterMs: 0 };
  const records = new SessionRecords(client, clock, settings);
  const view = client.view(text, { prefix: 's:' });
  const clear = () => new SessionRecords(client, clock, settings).deleteAll(() => view.clear());
  await time.settle(clear());
  await time.settle(sleep(clock, 1_000));
  await time.settle(records.put('s:a', session));
  const loaded = await time.settle(records.get('s:a'));
  await time.settle(sleep(clock, lifetimeMs + 1_000));
  const save = async () => {
    await time.settle(records.update('s:a', session, { loaded }));
    return time.settle(view.getMany(['a', '#quorate-cleared']));
  };
  return { time, clear, save };
}

it('a save restores a session that has only expired, despite an earlier clear', async () => {
  const { save } = await startExpired();
  assert.deepEqual(await save(), [JSON.stringify(session), undefined]);
});

it('a save does not restore an expired session after a clear', async (test) => {
  const { time, clear, save } = await startExpired();
  await time.settle(clear());
  const put = test.mock.method(ClientKeyView.prototype, 'put');
  assert.deepEqual([await save(), put.mock.callCount()], [[undefined, undefined], 0]);
});

it('a save does not restore a session that expired before a slow clear reached it', async () => {
  const { time, clock, client } = await start(0);
  const settings = { prefix: 's:', ttlMsDefault: undefined, touchAfterMs: 0 };
  const records = new SessionRecords(client, clock, settings);
  await time.settle(records.put('s:a', session));
  const loaded = await time.settle(records.get('s:a'));
  const slowClear = () => sleep(clock, lifetimeMs + 1_000);
  await time.settle(new SessionRecords(client, clock, settings).deleteAll(slowClear));
  await time.settle(records.update('s:a', session, { loaded }));
  assert.equal(await time.settle(client.get('s:a')), undefined);
});

it('a clear ends an expired session whose save is in flight', async (test) => {
  const { clear, save } = await startExpired();
  const { put } = ClientKeyView.prototype;
  async function putAfterClear(this: unknown, ...args: Parameters<typeof put>) {
    await clear();
    return put.apply(this, args);
  }
  test.mock.method(ClientKeyView.prototype, 'put', putAfterClear);
  assert.deepEqual(await save(), [undefined, undefined]);
});

it('a touch and a save keep the digits of the numbers that another service stored', async () => {
  const { time, client, records } = await start(0);
  const data =
    '"id":1234567890123456789,"n":[-0.12345678901234567891,1.00000000000000000001,7],"s":"\\"1234567890123456800"';
  const stored = (more = '') => `{"cookie":{"originalMaxAge":${lifetimeMs}},${data}${more}}`;
  await time.settle(client.put('a', `{"cookie":{},${data}}`));
  await time.settle(records.touch('a', session));
  const loaded = await time.settle(records.get('a'));
  assert.equal(loaded.value, stored());
  const changed = { ...records.parse('a', stored(), undefined), visits: 2 };
  for (const known of [loaded, undefined]) {
    await time.settle(records.update('a', changed, { loaded: known, text: loaded.value }));
    assert.equal(await time.settle(client.get('a')), stored(',"visits":2'));
  }
});

it('a save is refused if it cannot tell long numbers apart, but a touch is not', async () => {
  const { time, client, records } = await start(0);
  const ids = '"ids":[9007199254740993,9007199254740992]';
  await time.settle(client.put('a', `{"cookie":{},${ids}}`));
  const text = `{"cookie":{},${ids}}`;
  const parsed = records.parse('a', text, undefined);
  const shortened = { ...parsed, ids: [2 ** 53] };
  await assert.rejects(time.settle(records.update('a', shortened, { text })), {
    code: 'INVALID_VALUE',
  });
  await time.settle(records.update('a', parsed, { text }));
  await time.settle(records.touch('a', session));
  const touched = `{"cookie":{"originalMaxAge":${lifetimeMs}},${ids}}`;
  assert.equal(await time.settle(client.get('a')), touched);
});
