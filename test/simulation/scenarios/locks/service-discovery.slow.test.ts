/** Registered keys and leaders, as another client's mirror sees them. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { holderLabel } from '../../../../src/model/lock-listing.ts';
import { nodeFaults } from '../../../support/cluster/node-faults.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedHost } from '../../../support/simulated-time.ts';

const key = 'service:a';

async function start<T = unknown>(prefix = 'service:', isDurable = false) {
  const cluster = await SimulatedCluster.start({ isDurable });
  const { time } = cluster;
  const host = new SimulatedHost(time);
  const client = await time.settle(connectClient(cluster, {}, host));
  const reader = await time.settle(connectClient(cluster));
  const mirror = reader.mirror<T>(prefix);
  await time.settle(mirror.ready);
  const untilSeen = (value: unknown, limitMs: number) =>
    time.until(() => mirror.get(key) === value, limitMs, 10);
  return { cluster, time, host, client, reader, mirror, untilSeen };
}

describe('a registered key', () => {
  for (const [name, fail] of Object.entries(nodeFaults)) {
    it(`stays present while any one node ${name}`, async () => {
      for (const index of [0, 1, 2]) {
        const { cluster, time, client, mirror } = await start();
        let removals = 0;
        mirror.on('change', ({ value }) => (removals += Number(value === undefined)));
        const registration = await time.settle(client.register(key, 'up'));
        await time.advance(3_000);
        fail(cluster, cluster.names[index] ?? assert.fail());
        await time.advance(25_000);
        assert.deepEqual([mirror.get(key), removals, registration.problem], ['up', 0, undefined]);
      }
    });
  }

  it('expires while its process is paused, and returns when it resumes', async () => {
    const { time, host, client, untilSeen } = await start();
    await time.settle(client.register(key, 'up', { ttlMs: 3_000 }));
    await untilSeen('up', 500);
    host.pause();
    await untilSeen(undefined, 4_000);
    host.resume();
    await untilSeen('up', 1_000);
  });

  for (const survivors of [0, 1]) {
    it(`returns after an outage that leaves ${survivors} of 3 nodes up`, async () => {
      const { cluster, time, client, reader, mirror, untilSeen } = await start();
      const registration = await time.settle(client.register(key, 'up'));
      await untilSeen('up', 500);
      const failed = cluster.names.slice(survivors);
      for (const node of failed) cluster.kill(node);
      await time.advance(60_000);
      assert.ok(registration.problem?.retryable);
      assert.ok(mirror.problem);
      assert.equal(mirror.get(key), 'up');
      await time.settle(Promise.all(failed.map((node) => cluster.boot(node))));
      await time.until(() => !registration.problem && !mirror.problem, 10_000, 10);
      await untilSeen('up', 500);
      assert.equal(await time.settle(reader.get(key)), 'up');
    });
  }

  it('returns with its original value after a delete', async () => {
    const { time, client, reader } = await start();
    const value = { port: 1 };
    await time.settle(client.register(key, value));
    value.port = Number.NaN;
    await time.settle(reader.delete(key));
    await time.advance(3_500);
    assert.deepEqual(await time.settle(reader.get(key)), { port: 1 });
  });

  it('is deleted by either close, even during a write', async () => {
    for (const afterMs of [0, 1, 500, 999, 1_000, 1_001, 1_002, 1_004]) {
      for (const closesClient of [false, true]) {
        const { time, client, reader } = await start();
        const registering = client.register(key, 'up', { ttlMs: 3_000 });
        registering.catch(() => undefined);
        await time.advance(afterMs);
        await time.settle((closesClient ? client : await time.settle(registering)).close(), 100);
        assert.equal(await time.settle(reader.exists(key)), false, `after ${afterMs} ms`);
        await time.advance(1_500);
        assert.equal(await time.settle(reader.exists(key)), false);
      }
    }
  });

  it('survives the close of a predecessor with the same key', async () => {
    const { time, client, reader } = await start();
    const old = await time.settle(client.register(key, 'up'));
    await time.settle(reader.register(key, 'up'));
    await time.settle(old.close());
    assert.equal(old.problem?.code, 'CANCELLED');
    assert.equal(await time.settle(reader.get(key)), 'up');
  });

  it('can be closed during an outage, and then stays absent', async () => {
    const { cluster, time, client, untilSeen } = await start();
    const registration = await time.settle(client.register(key, 'up'));
    await untilSeen('up', 500);
    for (const node of cluster.names) cluster.host(node).pause();
    await time.advance(4_000);
    await time.settle(registration.close(), 5_000);
    for (const node of cluster.names) cluster.host(node).resume();
    await untilSeen(undefined, 15_000);
  });

  it('times out while a lease that outlasts its expiry time blocks the key', async () => {
    const { cluster, time, reader } = await start('lead:', true);
    await time.settle(reader.put('lead:a', 'old', { ifAbsent: true, ttlMs: 20_000 }));
    await time.advance(18_000);
    for (const node of cluster.names) cluster.kill(node);
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    await time.advance(6_000);
    const registering = time.settle(reader.register('lead:a', 'up'), 3_000);
    await assert.rejects(registering, { code: 'WRITE_TIMEOUT', mayHaveApplied: false });
    await time.advance(20_000);
    await time.settle(reader.register('lead:a', 'up'));
  });

  it('is not stored after invalid arguments, a failed first write or a close', async () => {
    const { cluster, time, client, reader } = await start();
    const fails = (call: Promise<unknown>, code: string) =>
      assert.rejects(time.settle(call), { code });
    await fails(client.register('', 'up'), 'INVALID_KEY');
    await fails(client.register(key, new Date(0)), 'INVALID_VALUE');
    await fails(client.register(key, 'up', { ttlMs: 10 }), 'INVALID_TTL');
    await fails(client.register(key, 'up', { ttl: 10 } as object), 'INVALID_ARGUMENT');
    for (const node of cluster.names) cluster.kill(node);
    await assert.rejects(time.settle(client.register(key, 'up')), { retryable: true });
    await time.settle(Promise.all(cluster.names.map((node) => cluster.boot(node))));
    await time.advance(10_000);
    assert.equal(await time.settle(reader.exists(key)), false);
    await time.settle(client.close());
    await fails(client.register(key, 'up'), 'CANCELLED');
  });
});

describe('a label', () => {
  it('identifies each leader to a mirror', async () => {
    const { time, host, client, reader, mirror } = await start<{ holder: string }>('lead:');
    const untilLeader = (label: string) =>
      time.until(() => holderLabel(mirror.get('lead:a')?.holder ?? '') === label, 12_000, 10);
    const forever = () => new Promise<void>(() => undefined);
    void client.lead('a', { label: '10.0.0.1:80' }, forever);
    await untilLeader('10.0.0.1:80');
    void reader.lead('a', { label: '[::1]:80' }, forever);
    host.kill();
    await untilLeader('[::1]:80');
  });

  it('identifies each holder of a lock that one client hands over', async () => {
    const { time, client } = await start();
    const holder = async () => holderLabel(Object(await client.get('lock:a')).holder);
    const labels = ['first', 'second', 'é'.repeat(128)];
    const holders = labels.map((label) => client.lock('a', { label }, holder));
    assert.deepEqual(await time.settle(Promise.all(holders)), labels);
  });

  it('must be text of 1 to 256 bytes', async () => {
    const { client } = await start();
    for (const label of ['', 'é'.repeat(129), '\ud800', 7 as never]) {
      const leading = client.lead('a', { label }, () => undefined);
      await assert.rejects(leading, { code: 'INVALID_ARGUMENT' });
    }
  });
});
