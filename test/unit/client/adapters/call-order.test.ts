/** Merging, failures and closing. `reference-stores` checks the order itself. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { it, type TestContext } from 'node:test';
import { valueBytesMax } from '../../../../src/base/limits.ts';
import { CallOrder } from '../../../../src/client/adapters/call-order.ts';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { keyvStore } from '../../../../src/client/adapters/keyv.ts';
import { SessionRecords } from '../../../../src/client/adapters/session-records.ts';
import { UnmergedChanges } from '../../../../src/client/adapters/unmerged-changes.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import { QuorateClient, QuorateError } from '../../../../src/client/index.ts';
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
    put: test.mock.method(QuorateClient.prototype, 'put').mock,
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
  test.mock.method(QuorateClient.prototype, 'delete', slowly, { times: 1 });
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
  const { mock } = test.mock.method(QuorateClient.prototype, 'increment');
  const store = rateLimitStore(client);
  const increment = async () => (await store.increment('a')).totalHits;
  const first = times(3, increment);
  assert.equal(mock.callCount(), 3);
  const later = times(100, () => [store.decrement('a'), increment()]).flat();
  assert.deepEqual(await outcomes(...first, ...later), [
    1,
    2,
    3,
    ...times(100, () => [undefined, 3]).flat(),
  ]);
  assert.equal(mock.callCount(), 4);
});

it('finishes queued writes before a wrapped client closes', async (test) => {
  const { cluster, time, client, outcomes } = await start(test);
  const wrapper = {
    put: client.put.bind(client),
    delete: client.delete.bind(client),
    view: client.view.bind(client),
  };
  const driver = unstorageDriver(wrapper as typeof client);
  const calls = times(50, (index) => [
    driver.clear(),
    driver.removeItem('a'),
    driver.setItem('a', index),
  ]).flat();
  await time.settle(client.close());
  const reader = await time.settle(connectClient(cluster));
  assert.deepEqual(
    [...new Set(await outcomes(...calls, reader.get('storage:a')))],
    [undefined, 49],
  );
});

it("closes a client without waiting for another client's writes", async (test) => {
  const { cluster, time, driver, put, outcomes } = await start(test);
  const other = await time.settle(connectClient(cluster));
  put.mockImplementationOnce(() => time.sleep(2_000).then<never>(uncertain));
  const set = driver.setItem('a', 1);
  await time.settle(other.close(), 10);
  assert.deepEqual(await outcomes(set), ['WRITE_TIMEOUT']);
});

it('passes every set to a wrapper, in the context of its caller', async (test) => {
  const { client, outcomes } = await start(test);
  const tenant = new AsyncLocalStorage<string>();
  test.after(() => tenant.disable());
  const wrapper = {
    put: (key: string, value: number) => client.put(tenant.getStore() + key, value),
  };
  const driver = unstorageDriver(wrapper as typeof client, ':');
  await outcomes(
    ...[...'abccc'].map((name, index) => tenant.run(name, () => driver.setItem('k', index))),
  );
  assert.deepEqual(await outcomes(client.getMany(['a:k', 'b:k', 'c:k'])), [[0, 1, 4]]);
});

it('lets a wrapper await calls of its own store during a write', async (test) => {
  const { time, client, outcomes } = await start(test);
  const seen: unknown[] = [];
  const wrapper = {
    get: (key: string) => client.get(key),
    delete: (key: string) => client.delete(key),
    put: async (key: string, value: number) => {
      if (value < 0) return client.put(key, value);
      await time.sleep(1);
      seen.push(await driver.getItem(key));
      await driver.removeItem(key);
      await driver.setItem(key, -1);
      return client.put(key, value);
    },
  };
  const driver = unstorageDriver(wrapper as typeof client, '');
  const results = await outcomes(...times(3, (n) => driver.setItem('k', n)), driver.getItem('k'));
  assert.deepEqual(results, [undefined, undefined, undefined, 2]);
  assert.deepEqual(seen, [null, 0, 1]);
});

it('orders the calls of a wrapper after older writes, also across stores', async (test) => {
  const { time, outcomes } = await start(test);
  const [one, other] = times(2, () => new CallOrder({}, new SimulatedHost(time)));
  assert.ok(one && other);
  const done: number[] = [];
  const work = (ms: number) => () => time.sleep(ms).then(() => done.push(ms));
  await outcomes(
    one.write(['a'], () => time.sleep(1).then(() => other.write(['b'], work(20)))),
    other.write(['b'], () => time.sleep(1).then(() => one.write(['a'], work(10)))),
  );
  assert.deepEqual(done, [20, 10]);
});

it('makes later calls wait for a write that a wrapper did not await', async (test) => {
  const { time, outcomes } = await start(test);
  const order = new CallOrder({}, new SimulatedHost(time));
  const done: string[] = [];
  const nested = () => void order.write(['a'], () => time.sleep(9).then(() => done.push('nested')));
  await outcomes(order.write(['a'], () => time.sleep(1).then(nested)));
  assert.deepEqual(await outcomes(order.read(['a'], async () => done.join())), ['nested']);
});

it('ends the wait behind a stuck wrapper after 30 s, and lets no write overtake it', async (test) => {
  const { time, outcomes } = await start(test);
  const order = new CallOrder({}, new SimulatedHost(time));
  const done: number[] = [];
  const write = (ms: number) =>
    order.merge('a', 'set', ms, () => time.sleep(ms).then(() => done.push(ms)));
  const stuck = write(40_000);
  test.mock.method(process, 'emitWarning', () => undefined);
  const waiting = [write(1), order.follow(['a'], async () => 0), order.read(['a'], async () => 0)];
  assert.deepEqual(await outcomes(...waiting), ['OVERLOADED', 'OVERLOADED', 0]);
  await outcomes(stuck, write(2));
  assert.deepEqual(done, [40_000, 2]);
});

it('lets a wrapper use the store in an initialization that a read and a write share', async (test) => {
  const { time, outcomes } = await start(test);
  const order = new CallOrder({}, new SimulatedHost(time));
  let ready: Promise<string> | undefined;
  const initialize = () => {
    ready ??= time.sleep(1).then(() => order.read('all', async () => 'ready'));
    return ready;
  };
  const results = await outcomes(order.read(['a'], initialize), order.write(['b'], initialize));
  assert.deepEqual(results, ['ready', 'ready']);
});

it('orders the calls that a wrapper makes after its write has settled', async (test) => {
  const { time } = await start(test);
  const order = new CallOrder({}, new SimulatedHost(time));
  const done: number[] = [];
  const write = (ms: number) => order.write(['a'], () => time.sleep(ms).then(() => done.push(ms)));
  await order.write(['a'], async () => void time.sleep(1).then(() => [write(20), write(10)]));
  await time.advance(50);
  assert.deepEqual(done, [20, 10]);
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

it('fails a set that a wrapper rejects alone', async (test) => {
  const { client, outcomes } = await start(test);
  const wrapper = {
    put: (key: string, value: number) => (value === 1 ? uncertain() : client.put(key, value)),
  };
  const driver = unstorageDriver(wrapper as typeof client, '');
  assert.deepEqual(await outcomes(...times(4, (index) => driver.setItem('a', index))), [
    undefined,
    'WRITE_TIMEOUT',
    undefined,
    undefined,
  ]);
  assert.deepEqual(await outcomes(client.get('a')), [3]);
});

it('keeps the latest successful set if a wrapper rejects the last', async (test) => {
  const { time, client, outcomes } = await start(test);
  const put = async (key: string, value: number) => {
    if (value === 3) throw Object.assign(new Error(), { code: 'SUSPENDED' });
    if (value === 1) await time.sleep(100);
    return client.put(key, value);
  };
  const driver = unstorageDriver({ put } as typeof client, '');
  const results = await outcomes(...times(4, (index) => driver.setItem('a', index)));
  assert.deepEqual(results, [undefined, undefined, undefined, 'SUSPENDED']);
  assert.deepEqual(await outcomes(client.get('a')), [2]);
});

it('passes undefined members to a wrapper', async (test) => {
  const put = test.mock.fn(async (_key: string, _value: unknown) => ({}));
  await unstorageDriver({ put } as never).setItemRaw('a', { member: undefined } as never);
  assert.deepEqual(put.mock.calls[0]?.arguments[1], { member: undefined });
});

it('keeps up with a busy counter through a wrapper', async (test) => {
  const { time, client, outcomes } = await start(test);
  const store = rateLimitStore({
    increment: (key: string, by: number) => time.sleep(40).then(() => client.increment(key, by)),
    view: client.view.bind(client),
  } as typeof client);
  const request = (index: number) =>
    time.sleep(index * 10).then(() => Promise.all([store.increment('a'), store.decrement('a')]));
  await time.settle(Promise.all(times(200, request)), 3_000);
  assert.deepEqual(await outcomes(store.get('a')), [{ totalHits: 0, resetTime: undefined }]);
});

it("keeps a touch during another tenant's clear", async (test) => {
  const { client, sessions, outcomes } = await start(test);
  await outcomes(sessions.put('a', sessionOf('ada')));
  const renewed = sessionOf('ada', 90_000);
  await outcomes(
    sessions.touch('a', renewed),
    sessions.deleteAll(async () => undefined),
  );
  assert.deepEqual(await outcomes(client.get('a')), [JSON.stringify(renewed)]);
});

it('lets a wrapper refund the increments of a busy counter', async (test) => {
  const { client, outcomes } = await start(test);
  const increment = async (key: string, by: number) => {
    const counter = await client.increment(key, by);
    if (by > 0) await store.decrement('a');
    return counter;
  };
  const store = rateLimitStore({ increment, view: client.view.bind(client) } as typeof client);
  await outcomes(...times(20, () => store.increment('a')));
  assert.deepEqual(await outcomes(store.get('a')), [{ totalHits: 0, resetTime: undefined }]);
});

it('lets no surplus decrement through a wrapper cancel a later hit', async (test) => {
  const { client, outcomes } = await start(test);
  const wrapper = { increment: client.increment.bind(client), view: client.view.bind(client) };
  const store = rateLimitStore(wrapper as typeof client);
  const hits = (count: number) => times(count, () => store.increment('a'));
  await outcomes(...hits(12), ...times(30, () => store.decrement('a')), ...hits(5));
  assert.deepEqual(await outcomes(store.get('a').then((counter) => counter?.totalHits)), [5]);
});

it('fails the decrements behind a stuck increment of a wrapper', async (test) => {
  const { time, outcomes } = await start(test);
  const changes = new UnmergedChanges(new CallOrder({}, new SimulatedHost(time)));
  const send = () => time.sleep(1);
  const earlier = times(8, () => [changes.increment('a', send), changes.decrement('a', send)]);
  const stuck = changes.increment('a', () => time.sleep(40_000));
  const results = await outcomes(...earlier.flat(), changes.decrement('a', send));
  assert.equal(results.at(-1), 'OVERLOADED');
  await outcomes(stuck);
});
