/** The typed client while a machine is silent: it answers nothing and closes no connection. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ConnectOptions } from '../../../../src/client/keys/key-view.ts';
import type { QuorateClient } from '../../../../src/client/quorate-client.ts';
import { connectClient } from '../../../support/simulated-client.ts';
import { SimulatedCluster } from '../../../support/simulated-cluster.ts';
import { SimulatedConnection } from '../../../support/simulated-connection.ts';

/** Enough names that each node is the first replica of some. */
const names = [
  'apple',
  'berry',
  'cherry',
  'date',
  'elder',
  'fig',
  'grape',
  'hazel',
  'iris',
  'kiwi',
];

async function start(options: ConnectOptions = {}) {
  const cluster = await SimulatedCluster.start({ nodes: 3 });
  const { time } = cluster;
  const client = await time.settle(connectClient(cluster, options));
  await time.advance(100);
  return { cluster, time, client };
}

const calls: Record<string, (client: QuorateClient, name: string) => Promise<unknown>> = {
  get: (client, name) => client.get(name),
  getMany: (client) => client.getMany(names, { consistent: true }),
  update: (client, name) => client.update<number>(name, (count = 0) => count + 1),
  list: async (client, name) => {
    for await (const { key } of client.list({ prefix: name })) assert.equal(key, name);
  },
  watch: async (client, name) => {
    for await (const { type } of client.watch({ key: name })) if (type === 'current') return;
  },
  register: (client, name) => client.register(name, 1),
  lock: (client, name) => client.lock(name, () => undefined),
  lead: (client, name) => client.lead(name, () => undefined),
  claim: async (client, name) => assert.ok((await client.claim(name, () => 1)).done),
  runOnce: async (client, name) => assert.ok((await client.runOnce(name, () => 1)).ran),
};

describe('while a node is silent', () => {
  for (const [kind, call] of Object.entries(calls)) {
    for (const state of ['new', 'idle', 'busy']) {
      it(`${kind} takes under 1.5 s on a client that is ${state}`, async () => {
        const { cluster, time, client: earlier } = await start();
        const warmUp = (client: QuorateClient) =>
          names.map((name) => calls['list']?.(client, name));
        await time.settle(Promise.all(names.map((name) => earlier.put(name, 0))));
        const client = state === 'new' ? await time.settle(connectClient(cluster)) : earlier;
        if (state !== 'new') await time.settle(Promise.all(warmUp(client)));
        await time.advance(state === 'idle' ? 3_000 : 20);
        cluster.host('replica0').pause();
        const startMs = time.nowMs;
        const load = Array.from({ length: state === 'busy' ? 900 : 0 }, (_, at) => client.get(at));
        await time.settle(Promise.all([...load, ...names.map((name) => call(client, name))]));
        assert.ok(time.nowMs - startMs < 1_500, `${time.nowMs - startMs} ms`);
        if (kind === 'update') assert.equal(await time.settle(client.get('apple')), 1);
      });
    }
  }

  it('running watches move within 3 s', async () => {
    const { cluster, time, client } = await start();
    const mirrors = names.map(() => client.mirror('config:'));
    await time.settle(Promise.all(mirrors.map(({ ready }) => ready)));
    cluster.host('replica0').pause();
    const writer = await time.settle(connectClient(cluster, { coordinator: 'replica1' }));
    await time.settle(writer.put('config:a', 'new'));
    await time.until(() => mirrors.every((mirror) => mirror.get('config:a') === 'new'), 3_000);
  });
});

describe('a node that resumes with a request that the client has given up on', () => {
  // Some of these delays stop the node after the read of the lock's queue and before the write.
  for (const delayMs of [2, 3, 4, 5]) {
    it(`leaves no lock without a holder if it stops ${delayMs} ms into the call`, async () => {
      const { cluster, time, client } = await start();
      const host = cluster.host(cluster.replicasOf(Buffer.from('lock:a'))[0] ?? '');
      const locked = client.lock('a', () => undefined);
      await time.advance(delayMs);
      host.pause();
      await time.settle(locked);
      const closed = client.close();
      await time.advance(10);
      host.resume();
      await time.settle(closed);
      const reader = await time.settle(connectClient(cluster));
      await time.advance(500);
      assert.equal(await time.settle(reader.get('lock:a')), undefined);
    });
  }

  for (const [when, timeoutMs, isClosing] of [
    ['after the deadline', 2_000, false],
    ['while the client closes', 30_000, true],
  ] as const) {
    it(`leaves no claim without a holder if it resumes ${when}`, async () => {
      const { cluster, time, client } = await start({ timeoutMs });
      const host = cluster.host(cluster.replicasOf(Buffer.from('claim:a'))[0] ?? '');
      host.pause();
      const failing = client.claim('a', () => Promise.reject(new RangeError('failed')));
      await time.settle(assert.rejects(failing, RangeError));
      if (isClosing) void client.close();
      await time.advance(7_000);
      host.resume();
      await time.advance(3_000);
      const reader = await time.settle(connectClient(cluster));
      assert.equal(await time.settle(reader.get('claim:a')), undefined);
    });
  }

  for (const isReplaced of [false, true]) {
    it(`revives no registration that was ${isReplaced ? 'replaced' : 'closed'}`, async () => {
      for (const isClosedFirst of [false, true]) {
        const { cluster, time, client } = await start();
        const host = cluster.host(cluster.replicasOf(Buffer.from('a'))[0] ?? '');
        host.pause();
        const registration = await time.settle(client.register('a', 'old', { ttlMs: 60_000 }));
        if (!isClosedFirst) host.resume();
        await time.advance(100);
        await time.settle(registration.close());
        if (isReplaced) await time.settle(client.register('a', 'new', { ttlMs: 60_000 }));
        host.resume();
        await time.advance(1_000);
        assert.equal(await time.settle(client.get('a')), isReplaced ? 'new' : undefined);
      }
    });
  }

  it('applies an increment once', async () => {
    const { cluster, time, client } = await start();
    cluster.host('replica0').pause();
    const sum = client.increment(7);
    await time.advance(1_000);
    cluster.host('replica0').resume();
    assert.equal((await time.settle(sum)).value, 1);
    assert.equal(await time.settle(client.get(7)), '1');
  });
});

describe('a registration that a node stores just before it falls silent', () => {
  it('is not denied when the later puts are refused', async () => {
    const { cluster, time, client: reader } = await start();
    const [first, ...others] = cluster.replicasOf(Buffer.from('a'));
    let isSilent = false;
    const open = (node: string) =>
      new SimulatedConnection(cluster, node, {
        requestDelayMs: () => 0,
        responseDelayMs: () => (isSilent && node === first ? 60_000 : 1),
      });
    const client = await time.settle(connectClient(cluster, {}, undefined, open));
    await time.advance(100);
    isSilent = true;
    const registering = client.register('a', 'up');
    // The copy of the put finds the key. Its node then refuses the put that would replace the key.
    const coordinators = others.map((node) => cluster.engine(node).parts.coordinator);
    await time.until(() => coordinators.some(({ inFlight }) => inFlight > 0));
    for (const coordinator of coordinators) coordinator.accept(false);
    await assert.rejects(time.settle(registering), { mayHaveApplied: true });
    assert.equal(await time.settle(reader.get('a')), 'up');
  });
});
