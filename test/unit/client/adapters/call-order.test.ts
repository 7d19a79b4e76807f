/** Merging, failures and closing. `reference-stores` checks the order itself. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { valueBytesMax } from '../../../../src/base/limits.ts';
import { CallOrder } from '../../../../src/client/adapters/call-order.ts';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { keyvStore } from '../../../../src/client/adapters/keyv.ts';
import { SessionRecords } from '../../../../src/client/adapters/session-records.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import { QuorateError } from '../../../../src/client/index.ts';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { Calls } from '../../../../src/client/routing/calls.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

async function start(test: TestContext) {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  const { time } = cluster;
  const clock = new SimulatedHost(time);
  const client = await time.settle(connectClient(cluster, {}, clock));
  return {
    cluster,
    time,
    clock,
    client,
    put: test.mock.method(ClientKeyView.prototype, 'put').mock,
    driver: unstorageDriver(client, ''),
    sessions: new SessionRecords(client, clock, { ttlMsDefault: undefined, touchAfterMs: 0 }),
    /** The result or the error code of each call. */
    outcomes: (...calls: Promise<unknown>[]) =>
      time.settle(
        Promise.all(calls.map((call) => call.catch((error: QuorateError) => error.code))),
      ),
  };
}

const times = <T>(length: number, call: (index: number) => T) =>
  Array.from({ length }, (_, index) => call(index));
const uncertain = () => Promise.reject(new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true }));
const sessionOf = (user: string, originalMaxAge = 60_000) => ({ cookie: { originalMaxAge }, user });

it('sends a burst of 1,000 sets as two puts', async (test) => {
  const { driver, put, outcomes } = await start(test);
  const results = await outcomes(
    ...times(1_000, (index) => driver.setItem('a', index)),
    driver.getItem('a'),
  );
  assert.deepEqual([...new Set(results), put.callCount()], [undefined, 999, 2]);
});

it('fails an invalid set alone', async (test) => {
  const { driver, outcomes } = await start(test);
  const sets = [1, new Map(), 2, '\ud800', 'x'.repeat(valueBytesMax + 1)].map((value) =>
    driver.setItem('a', value),
  );
  assert.deepEqual(await outcomes(...sets, driver.getItem('a')), [
    undefined,
    'INVALID_VALUE',
    undefined,
    'INVALID_VALUE',
    'INVALID_VALUE',
    2,
  ]);
});

it('gives merged sets one outcome, and continues after an uncertain write', async (test) => {
  const { driver, put, outcomes } = await start(test);
  put.mockImplementationOnce(uncertain, 1);
  const sets = times(3, (index) =>
    driver.setItem('a', index).catch((error) => error.mayHaveApplied),
  );
  assert.deepEqual(await outcomes(...sets, driver.removeItem('a'), driver.hasItem('a')), [
    undefined,
    true,
    true,
    undefined,
    false,
  ]);
});

it('sends a delete after a save that timed out, if the cluster still responds', async (test) => {
  const { time, client, sessions, put, outcomes } = await start(test);
  await outcomes(sessions.put('a', sessionOf('ada')));
  put.mockImplementationOnce(() => time.sleep(2_000).then<never>(uncertain));
  assert.deepEqual(await outcomes(sessions.put('a', sessionOf('bob')), sessions.delete('a')), [
    'WRITE_TIMEOUT',
    undefined,
  ]);
  assert.deepEqual(await outcomes(client.exists('a')), [false]);
});

it('reports the first of several deletes as the one that found the key', async (test) => {
  const { client, time, clock, outcomes } = await start(test);
  const store = keyvStore(client);
  await outcomes(store.set('a', 1));
  const remove = client.delete.bind(client) as (...args: unknown[]) => Promise<unknown>;
  const slowly = (...args: unknown[]) => sleep(clock, 100).then(() => remove(...args));
  test.mock.method(ClientKeyView.prototype, 'delete', slowly, { times: 1 });
  const deletes = [store.delete('a'), store.delete('a')];
  assert.deepEqual(await time.settle(Promise.all(deletes)), [true, false]);
});

it('captures values and the namespace at the call', async (test) => {
  const { client, outcomes } = await start(test);
  const store = Object.assign(keyvStore(client), { namespace: 'n' });
  const [bytes, list] = [Buffer.of(1), [1]];
  const calls = [store.clear(), store.set('n:bytes', bytes), store.set('n:list', list)];
  bytes.fill(2);
  list.fill(2);
  store.namespace = 'other';
  await outcomes(...calls);
  assert.deepEqual(await outcomes(client.get('n:bytes'), client.get('n:list')), [
    Buffer.of(1),
    [1],
  ]);
});

it('stores the last of overlapping saves of one loaded session', async (test) => {
  const { time, sessions, outcomes } = await start(test);
  await outcomes(sessions.put('a', sessionOf('ada')));
  const loaded = await time.settle(sessions.get('a'));
  await outcomes(
    sessions.update('a', sessionOf('pending'), { loaded }),
    sessions.update('a', sessionOf('confirmed')),
  );
  assert.match((await time.settle(sessions.get('a'))).value ?? '', /confirmed/);
});

it('lets a slow touch delay no read, and replace no later save', async (test) => {
  const { time, client, sessions, put, outcomes } = await start(test);
  await outcomes(sessions.put('a', sessionOf('ada')));
  const loaded = await time.settle(sessions.get('a'));
  const delayed = (...args: Parameters<typeof client.put>) =>
    time.sleep(1_000).then(() => client.put(...args));
  put.mockImplementationOnce(delayed as typeof client.put);
  const touch = sessions.touch('a', sessionOf('ada', 90_000), { loaded });
  await time.settle(sessions.get('a'), 100);
  await outcomes(touch, sessions.update('a', sessionOf('bob'), { loaded }));
  assert.deepEqual(await outcomes(client.get('a')), [JSON.stringify(sessionOf('bob'))]);
});

it('runs increments concurrently, and sends alternating changes as one sum', async (test) => {
  const { client, outcomes } = await start(test);
  const { mock } = test.mock.method(Calls.prototype, 'make');
  const sent = () => mock.calls.filter((call) => call.arguments[0].kind === 'increment').length;
  const store = rateLimitStore(client);
  const increment = async () => (await store.increment('a')).totalHits;
  const first = times(3, increment);
  assert.equal(sent(), 3);
  const later = times(100, () => [store.decrement('a'), increment()]).flat();
  assert.deepEqual(await outcomes(...first, ...later), [
    1,
    2,
    3,
    ...times(100, () => [undefined, 3]).flat(),
  ]);
  assert.equal(sent(), 4);
});

it('finishes queued calls before the client closes', async (test) => {
  const { cluster, time, client, outcomes } = await start(test);
  const driver = unstorageDriver(client);
  const calls = times(50, (index) => [
    driver.clear(),
    driver.removeItem('a'),
    driver.setItem('a', index),
  ]).flat();
  const reads = [driver.getItem('a'), driver.getItems([{ key: 'a' }]).then(([a]) => a?.value)];
  await time.settle(client.close());
  assert.deepEqual(await outcomes(...reads), [49, 49]);
  const reader = await time.settle(connectClient(cluster));
  assert.deepEqual(
    [...new Set(await outcomes(...calls, reader.get('storage:a')))],
    [undefined, 49],
  );
});

it('stops waiting for a queued write after 30 s', async (test) => {
  const { time, client, clock } = await start(test);
  const write = new CallOrder(client, clock).write(['a'], () => time.sleep(40_000));
  const startMs = time.nowMs;
  await time.settle(client.close());
  assert.equal(Math.round((time.nowMs - startMs) / 1_000), 30);
  await time.settle(write);
});

it("closes a client without waiting for another client's writes", async (test) => {
  const { cluster, time, driver, put, outcomes } = await start(test);
  const other = await time.settle(connectClient(cluster));
  put.mockImplementationOnce(() => time.sleep(2_000).then<never>(uncertain));
  const set = driver.setItem('a', 1);
  await time.settle(other.close(), 10);
  assert.deepEqual(await outcomes(set), ['WRITE_TIMEOUT']);
});

it('expires a queued save with its cookie, unless a later save renews it', async (test) => {
  const { time, clock, client, sessions, outcomes } = await start(test);
  const save = (key: string, ms: number) =>
    sessions.put(key, { cookie: { expires: new Date(clock.realtimeMs() + ms) } });
  const exist = () => outcomes(...[...'abc'].map((key) => client.exists(key)));
  await outcomes(save('a', 60_000));
  await outcomes(
    sessions.deleteAll(() => time.sleep(20_000)),
    save('a', 10_000),
    save('b', 25_000),
    save('c', 10_000),
    sessions.update('c', sessionOf('ada')),
  );
  await time.advance(1_100);
  assert.deepEqual(await exist(), [false, true, true]);
  await time.advance(5_000);
  assert.deepEqual(await exist(), [false, false, true]);
});

it('keeps a backlog after brief failures', async (test) => {
  const { time, client } = await start(test);
  const order = new CallOrder(client, new SimulatedHost(time));
  const write = (ms: number, end: () => unknown) =>
    order.write(['a'], () => time.sleep(ms).then(end)).catch((error: QuorateError) => error.code);
  const succeed = () => 'done';
  const writes = [
    write(500, succeed),
    write(40, uncertain),
    write(40, uncertain),
    write(1, succeed),
  ];
  assert.deepEqual(await time.settle(Promise.all(writes)), [
    'done',
    'WRITE_TIMEOUT',
    'WRITE_TIMEOUT',
    'done',
  ]);
});

it('keeps a touch if a later clear leaves its session', async (test) => {
  const { client, sessions, outcomes } = await start(test);
  await outcomes(sessions.put('a', sessionOf('ada')));
  const renewed = sessionOf('ada', 90_000);
  await outcomes(
    sessions.touch('a', renewed),
    sessions.deleteAll(async () => undefined),
  );
  assert.deepEqual(await outcomes(client.get('a')), [JSON.stringify(renewed)]);
});

it('lets no surplus decrement cancel a later hit', async (test) => {
  const { client, outcomes } = await start(test);
  const store = rateLimitStore(client);
  const hits = (count: number) => times(count, () => store.increment('a'));
  await outcomes(...hits(12), ...times(30, () => store.decrement('a')), ...hits(5));
  assert.deepEqual(await outcomes(store.get('a').then((counter) => counter?.totalHits)), [5]);
});
