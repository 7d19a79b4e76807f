/** Calls made right after the client's process was paused, on real connections. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { after, before, describe, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateClient } from '../../../../src/client/index.ts';
import { PauseDetector } from '../../../../src/client/routing/pause-detector.ts';
import { TestCluster } from '../../../../src/testing/index.ts';
import { until } from '../../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

let cluster: TestCluster;

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
});
after(() => cluster.stop());

/** Connects through a TCP proxy. `sockets` are the proxy's ends of the client's connections. */
async function connectThroughProxy(test: TestContext, pipelining: boolean) {
  const sockets: Socket[] = [];
  const proxy = createServer((socket) => {
    const upstream = connect(Number(cluster.address('replica0').split(':')[1]), '127.0.0.1');
    for (const each of [socket, upstream]) each.on('error', () => undefined);
    socket.on('close', () => upstream.destroy());
    socket.pipe(upstream).pipe(socket);
    sockets.push(socket);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const client = await QuorateClient.connect(address, { pipelining, timeoutMs: 10_000 });
  test.after(async () => {
    await client.close();
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  await client.put('warm', 1);
  return { client, sockets };
}

/** Moves the wall clock as a 20 s suspension would. */
function suspend(test: TestContext): void {
  const { now } = Date;
  test.mock.method(Date, 'now', () => now() + 20_000);
}

const drops: Record<string, (socket: Socket) => void> = {
  'the node closed': (socket) => socket.destroy(),
  'a firewall dropped silently': (socket) => socket.unpipe(),
};

for (const pipelining of [true, false]) {
  describe(`after a pause, with pipelining ${pipelining ? 'on' : 'off'}`, () => {
    for (const [name, drop] of Object.entries(drops)) {
      it(`a write avoids a connection that ${name}, and applies once`, async (test) => {
        const { client, sockets } = await connectThroughProxy(test, pipelining);
        suspend(test);
        sockets.forEach(drop);
        assert.equal((await client.increment(`${name} ${pipelining}`)).value, 1);
      });
    }

    it('an intact connection carries the writes', async (test) => {
      const { client } = await connectThroughProxy(test, pipelining);
      suspend(test);
      const sums = await Promise.all([1, 2].map(() => client.increment(`intact ${pipelining}`)));
      assert.deepEqual(sums.map(({ value }) => value).sort(), [1, 2]);
    });
  });
}

it('a write that was queued before the pause also moves to a new connection', async (test) => {
  const { client, sockets } = await connectThroughProxy(test, true);
  const queued = client.increment('queued');
  suspend(test);
  for (const socket of sockets) socket.destroy();
  assert.equal((await queued).value, 1);
});

it('a connection that was dropped during a pause is replaced by one, which close() ends', async (test) => {
  const { client, sockets } = await connectThroughProxy(test, true);
  suspend(test);
  for (const socket of sockets) socket.unpipe();
  await client.increment('replaced');
  // A duplicate connection would open within the first backoff of 100 ms.
  await sleep(300);
  const replacements = sockets.slice(1);
  assert.equal(replacements.length, 1);
  await client.close();
  await until('the connection closes', () => replacements.every(({ closed }) => closed));
});

it('a blocked event loop is reported once, and idle time is not reported', async () => {
  const time = new SimulatedTime();
  const host = new SimulatedHost(time);
  let pauses = 0;
  const detector = new PauseDetector(host, () => pauses++);
  detector.start();
  await time.advance(60_000);
  assert.equal(pauses, 0);
  host.pause();
  await time.advance(3_000);
  host.skewMs = -3_000;
  detector.check();
  assert.equal(pauses, 1);
  host.resume();
  await time.advance(60_000);
  assert.equal(pauses, 1);
});

it('a late ping acknowledgement does not close a connection', async (test) => {
  // Only the timers of grpc-js are affected.
  test.mock.timers.enable({ apis: ['setTimeout'] });
  const { client, sockets } = await connectThroughProxy(test, true);
  for (let second = 0; second < 60; second++) test.mock.timers.tick(1_000);
  assert.equal((await client.increment('pinged')).value, 1);
  assert.equal(sockets.length, 1);
});
