/** The exceptions to strict call order: busy keys and backlogs of clears. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { keyvStore } from '../../../../src/client/adapters/keyv.ts';
import { unstorageDriver } from '../../../../src/client/adapters/unstorage.ts';
import { QuorateError } from '../../../../src/client/index.ts';
import { ClientKeyView } from '../../../../src/client/keys/client-key-view.ts';
import { Calls } from '../../../../src/client/routing/calls.ts';
import { fc } from '../../../support/fast-check.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

async function start() {
  const cluster = await SimulatedCluster.start({ nodes: 1, replicationFactor: 1 });
  const { time } = cluster;
  const clock = new SimulatedHost(time);
  const client = await time.settle(connectClient(cluster, {}, clock));
  const all = (...calls: Promise<unknown>[]) => time.settle(Promise.all(calls));
  return { time, clock, client, all };
}

const times = <T>(length: number, call: (index: number) => T) =>
  Array.from({ length }, (_, index) => call(index));

it('gives the merged sets and deletes of a busy key the results of a Map', async (test) => {
  const { client, all } = await start();
  const puts = test.mock.method(ClientKeyView.prototype, 'put').mock;
  const store = keyvStore(client);
  const reference = new Map<string, number>();
  const steps = fc.array(fc.constantFrom('set', 'set', 'delete', 'deleteMany'), { minLength: 200 });
  const property = fc.property(steps, async (names) => {
    puts.resetCalls();
    const calls = names.map((name, index) => {
      if (name === 'set') return store.set('a', index);
      return name === 'delete' ? store.delete('a') : store.deleteMany(['a']);
    });
    const expected = names.map((name, index) =>
      name === 'set' ? Boolean(reference.set('a', index)) : reference.delete('a'),
    );
    assert.deepEqual(await all(...calls, store.get('a')), [...expected, reference.get('a')]);
    assert.ok(puts.callCount() <= 10, `${puts.callCount()} puts`);
  });
  await fc.assert(property, { numRuns: 10, endOnFailure: true });
});

it('applies a merged delete even if the set after it fails', async (test) => {
  const { client, all } = await start();
  const driver = unstorageDriver(client);
  const puts = test.mock.method(ClientKeyView.prototype, 'put').mock;
  const earlier = times(8, (index) => [driver.removeItem('a'), driver.setItem('a', index)]).flat();
  // The last of these sets is in flight, and stores the value that the batch must delete.
  await all(...earlier.slice(0, -1));
  assert.equal(puts.callCount(), 8);
  const full = new QuorateError('DISK_FULL', { mayHaveApplied: false });
  puts.mockImplementationOnce(() => Promise.reject<never>(full), 8);
  const batch = [driver.setItem('a', 1), driver.removeItem('a'), driver.setItem('a', 2)];
  await all(...batch.map((call) => assert.rejects(call, { mayHaveApplied: true })));
  assert.deepEqual(await all(driver.hasItem('a')), [false]);
});

it('keeps up with a busy key whose writes are slow', async (test) => {
  const { time, client, all } = await start();
  const { make } = Calls.prototype;
  test.mock.method(
    Calls.prototype,
    'make',
    function (this: Calls, ...args: Parameters<typeof make>) {
      return time.sleep(40).then(() => make.apply(this, args));
    },
  );
  const driver = unstorageDriver(client);
  const request = (index: number) =>
    time
      .sleep(index * 10)
      .then(() => Promise.all([driver.removeItem('a'), driver.setItem('a', index)]));
  await time.settle(Promise.all(times(200, request)), 3_000);
  assert.deepEqual(await all(client.get('storage:a')), [199]);
});

it('delays no call for more than eight Keyv clears, and closes after all of them', async (test) => {
  const { time, client, all } = await start();
  test.mock.method(ClientKeyView.prototype, 'clear', async () => {
    await time.sleep(50);
    await client.delete('n:old');
  });
  const store = Object.assign(keyvStore(client), { namespace: 'n' });
  let cleared = 0;
  const clears = times(100, () => store.clear().then(() => cleared++));
  await all(store.set('n:a', 1));
  assert.equal(cleared, 8);
  await all(client.close(), ...clears);
  assert.equal(cleared, 100);
});

it('merges a backlog of Keyv clears, each of which removes the earlier writes', async (test) => {
  const { client, all } = await start();
  const clear = test.mock.method(ClientKeyView.prototype, 'clear');
  const store = Object.assign(keyvStore(client), { namespace: 'n' });
  const setAndClear = async (index: number) => {
    await Promise.all([store.set(`n:${index}`, index), store.clear()]);
    assert.equal(await client.get(`n:${index}`), undefined);
  };
  await all(...times(100, setAndClear));
  assert.equal(clear.mock.callCount(), 10);
});
