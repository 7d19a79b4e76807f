/** What the caller of each recipe, adapter, watch and mirror learns of an outage, and that it recovers. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import session from 'express-session';
import { Keyv } from 'keyv-5';
import { createStorage } from 'unstorage';
import { rateLimitStore } from '../../../../src/client/adapters/express-rate-limit.ts';
import { sessionStore } from '../../../../src/client/adapters/express-session.ts';
import { keyvStore } from '../../../../src/client/adapters/keyv.ts';
import { runCoordinator } from '../../../../src/client/adapters/node-cron.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import {
  type QuorateClient,
  QuorateError,
  type QuorateErrorCode,
} from '../../../../src/client/index.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { fastLink } from '../../../support/network/simulated-pipeline.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';

interface Outage {
  readonly codes: readonly QuorateErrorCode[];
  /** @returns a function that ends the outage. */
  readonly begin: (cluster: SimulatedCluster) => () => Promise<unknown>;
}

const killFrom =
  (first: number): Outage['begin'] =>
  (cluster) => {
    const nodes = cluster.names.slice(first);
    for (const node of nodes) cluster.kill(node);
    return () => Promise.all(nodes.map((node) => cluster.boot(node)));
  };

const outages: Record<string, Outage> = {
  'is down': { codes: ['NO_COORDINATOR', 'CONNECTION_FAILED'], begin: killFrom(0) },
  'has no quorum': { codes: ['NOT_ENOUGH_REPLICAS'], begin: killFrom(1) },
  'is silent': {
    codes: ['NO_COORDINATOR', 'CONNECTION_FAILED', 'READ_TIMEOUT', 'WRITE_TIMEOUT'],
    begin: (cluster) => {
      for (const node of cluster.names) cluster.host(node).pause();
      return async () => cluster.names.map((node) => cluster.host(node).resume());
    },
  },
};

/** Prepares a caller, which starts one or more calls whenever it is given a name. */
type Caller = (client: QuorateClient) => (name: string, signal: AbortSignal) => Promise<unknown>[];

const work = () => 'done';
const repeat = (length: number, calls: () => Promise<unknown>[]) =>
  Array.from({ length }, calls).flat();

/** These are aborted before any request has timed out. */
const aborted: Record<string, Caller> = {
  get: (client) => (name, signal) => [client.get(name, { signal })],
  update: (client) => (name, signal) => repeat(3, () => [client.update(name, work, { signal })]),
  putMany: (client) => (name, signal) => [client.putMany([[name, 1]], { signal })],
  list: (client) => (prefix, signal) => [
    client.list({ prefix }, { signal })[Symbol.asyncIterator]().next(),
  ],
  lock: (client) => (name, signal) => [client.lock(name, { signal }, work)],
  'queued locks': (client) => (name, signal) =>
    Array.from({ length: 20 }, (_, index) => client.lock(name + index, { signal }, work)),
};

/** These fail after about one timeout, however many calls are queued. */
const prompt: Record<string, Caller> = {
  tryLock: (client) => (name) => [client.tryLock(name, work).then(({ ran }) => assert.ok(ran))],
  register: (client) => (name) => [client.register(name, 1)],
  'express-session': (client) => {
    const { set, get, destroy } = sessionStore(session, client);
    return (id) =>
      repeat(5, () => [
        promisify(set)(id, { cookie: {} }),
        promisify(get)(id),
        promisify(destroy)(id),
      ]);
  },
  'express-rate-limit': (client) => {
    const store = rateLimitStore(client);
    return (key) =>
      repeat(5, () => [store.increment(key), store.decrement(key), store.resetKey(key)]);
  },
  Keyv: (client) => {
    const keyv = new Keyv({ store: keyvStore(client), throwOnErrors: true });
    return (key) =>
      repeat(5, () => [keyv.set(key, 1), keyv.delete(key), keyv.get(key), keyv.clear()]);
  },
  'Keyv in bulk': (client) => {
    const store = keyvStore(client);
    return (key) => Array.from({ length: 10 }, (_, index) => store.deleteMany([key + index, key]));
  },
  'Keyv with an error listener': (client) => {
    const keyv = new Keyv({ store: keyvStore(client) });
    return (key) => [
      new Promise((resolve, reject) => keyv.on('error', reject).get(key).then(resolve)),
    ];
  },
  unstorage: (client) => {
    const storage = createStorage({ driver: unstorageDriver(client, 'storage:') });
    return (key) =>
      repeat(5, () => [
        storage.setItem(key, 1),
        storage.hasItem(key),
        storage.removeItem(key),
        storage.getKeys(),
      ]);
  },
};

/** These retry for 10 s. */
const persistent: Record<string, Caller> = {
  'lock without a signal': (client) => (name) => [client.lock(name, work)],
  claim: (client) => (name) => [client.claim(name, work).then(({ done }) => assert.ok(done))],
  runOnce: (client) => (name) => [client.runOnce(name, work).then(({ ran }) => assert.ok(ran))],
  'node-cron': (client) => (name) => [runCoordinator(client).shouldRun(name).then(assert.ok)],
};

async function start(test: TestContext) {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const { time } = cluster;
  // Adapters time their queues with the system clock.
  test.mock.method(SystemClock.prototype, 'monotonicMs', () => time.nowMs);
  test.mock.method(SystemClock.prototype, 'schedule', (ms: number, callback: () => void) =>
    time.at(time.nowMs + ms, callback),
  );
  const abortAfter = (ms: number) => {
    const controller = new AbortController();
    time.at(time.nowMs + ms, () => controller.abort('reason'));
    return controller.signal;
  };
  return { cluster, time, abortAfter, connect: () => time.settle(connectClient(cluster)) };
}

for (const [state, { codes, begin }] of Object.entries(outages)) {
  const assertNamed = (code: unknown, what: string) =>
    assert.ok(
      codes.some((each) => each === code),
      `${what}: ${code}`,
    );

  it(`calls report a cluster that ${state}, and succeed afterwards`, async (test) => {
    const { cluster, time, abortAfter, connect } = await start(test);
    const callers = [];
    for (const [name, prepare] of Object.entries({ ...aborted, ...prompt, ...persistent }))
      callers.push({ name, call: prepare(await connect()) });
    const end = begin(cluster);
    await time.advance(200);
    const startMs = time.nowMs;
    const check = (name: string, error: unknown) => {
      assert.ok(error instanceof QuorateError, `${name}: ${error}`);
      assert.equal(error.code === 'CANCELLED', name in aborted, `${name}: ${error}`);
      assertNamed(name in aborted ? error.details['lastFailure'] : error.code, name);
      const tookMs = time.nowMs - startMs;
      assert.ok(tookMs < (name in persistent ? 16_000 : 3_200), `${name} took ${tookMs} ms`);
      return true;
    };
    const failures = callers.flatMap(({ name, call }) =>
      call(name, abortAfter(700)).map((result) =>
        assert.rejects(result, (error) => check(name, error), name),
      ),
    );
    await time.settle(Promise.all(failures));
    await time.settle(end());
    await time.advance(6_000);
    await time.settle(
      Promise.all(callers.flatMap(({ name, call }) => call(`${name} again`, abortAfter(10_000)))),
    );
  });

  it(`a lock's waiter learns that the cluster ${state}`, async (test) => {
    const { cluster, time, abortAfter, connect } = await start(test);
    const client = await connect();
    await time.settle(client.put('lock:a', { holder: 'other' }));
    // Only the next poll of the lock, at 5 s, reveals silence. The lock's watch reveals the other
    // outages: at once if its node is killed, or else after the 3 s in which that node seeks a majority.
    const signal = abortAfter({ 'is silent': 6_000, 'has no quorum': 4_500 }[state] ?? 3_000);
    const failure = client.lock('a', { signal }, work).catch((error) => error.details.lastFailure);
    await time.advance(400);
    begin(cluster);
    assertNamed(await time.settle(failure), 'lock');
  });

  it(`long-lived calls report a cluster that ${state}, and continue afterwards`, async (test) => {
    const { cluster, time, connect } = await start(test);
    const warn = test.mock.method(process, 'emitWarning', () => undefined).mock;
    const client = await connect();
    const reported: Record<string, QuorateError | undefined> = {};
    const reportAs = (name: string) => ({
      onProblem: (problem?: QuorateError) => Object.assign(reported, { [name]: problem }),
    });
    const terms: AbortSignal[] = [];
    const leading = client.lead('a', { ttlMs: 3_000, ...reportAs('lead') }, (signal) => {
      terms.push(signal);
      return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
    });
    const seen = new Set<string>();
    const watching = (async () => {
      for await (const { type } of client.watch({ key: 'storage:a' }, reportAs('watch')))
        seen.add(type);
    })();
    const mirror = client.mirror('');
    const registration = await time.settle(client.register('service', 'up', { ttlMs: 3_000 }));
    await time.settle(unstorageDriver(client, 'storage:').watch((event) => seen.add(event)));
    await time.settle(mirror.ready);
    const problems = () => [
      mirror.problem,
      registration.problem,
      reported['watch'],
      reported['lead'],
    ];

    const end = begin(cluster);
    await time.advance(18_000);
    for (const [index, problem] of problems().entries())
      assertNamed(problem?.code, `problem ${index}`);
    assert.deepEqual(
      [terms[0]?.reason.code, mirror.get('service'), warn.callCount()],
      ['LOCK_LOST', 'up', 1],
    );

    await time.settle(end());
    await time.until(() => terms.length === 2 && !problems().some(Boolean), 20_000, 100);
    await time.settle(client.put('storage:a', 1));
    await time.until(() => seen.has('put') && seen.has('update') && mirror.get('storage:a') === 1);
    assert.equal(mirror.get('service'), 'up');
    await time.settle(Promise.all([client.close(), leading, watching]));
  });
}

it('a held lock is not reported as an outage, even while one node is down', async (test) => {
  const { cluster, time, abortAfter, connect } = await start(test);
  const [holder, other] = [await connect(), await connect()];
  cluster.kill(cluster.names[0] ?? '');
  const tryLock = (client: QuorateClient) => client.tryLock('a', work);
  const whileHeld = async () => {
    for (const client of [holder, other]) assert.deepEqual(await tryLock(client), { ran: false });
    for (const waitMs of [1, 700, 5_000, 12_000]) {
      const plain = { code: 'CANCELLED', details: { mayHaveApplied: false }, cause: 'reason' };
      await assert.rejects(other.lock('a', { signal: abortAfter(waitMs) }, work), plain);
    }
  };
  await time.settle(holder.lock('a', whileHeld));
  for (const client of [other, other, holder])
    assert.deepEqual(await time.settle(tryLock(client)), { ran: true, value: 'done' });
});

it('tryLock does not report its own late grant as a held lock', async (test) => {
  const { cluster, time } = await start(test);
  const slowLink = { ...fastLink, responseDelayMs: () => 1_500 };
  const open = (node: string) => new SimulatedConnection(cluster, node, slowLink);
  const client = await time.settle(connectClient(cluster, { timeoutMs: 10_000 }, undefined, open));
  const late = { code: 'WRITE_TIMEOUT', message: /granted too late/ };
  await assert.rejects(time.settle(client.tryLock('a', { ttlMs: 2_000 }, work)), late);
});
