import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../src/runtime/clock.ts';
import { HostResolver } from '../../../src/runtime/host-resolver.ts';
import { SimulatedHost, SimulatedTime } from '../../support/simulated-time.ts';

function setUp(delayMs: number) {
  const time = new SimulatedTime();
  const clock = new SimulatedHost(time);
  const server = { lookups: 0, address: '127.0.0.1', code: '' };
  const resolver = new HostResolver(clock, async () => {
    server.lookups++;
    await sleep(clock, delayMs);
    if (server.code !== '') throw Object.assign(new Error(), { code: server.code });
    return [{ address: server.address, family: 4 }];
  });
  const resolve = async (host = 'db.test') =>
    (await time.settle(resolver.resolve(host, 1_500)))[0]?.address;
  return { time, server, resolve };
}

describe('HostResolver', () => {
  it('shares one slow lookup among attempts, and serves its result to later ones', async () => {
    const { time, server, resolve } = setUp(5_000);
    for (let attempt = 0; attempt < 3; attempt++) {
      await assert.rejects(resolve(), /DNS lookup of db.test has not finished/);
    }
    assert.equal(server.lookups, 1);
    await time.advance(1_000);
    assert.equal(await resolve(), '127.0.0.1');
  });

  it('follows a name that appears, moves and disappears', async () => {
    const { server, resolve } = setUp(1);
    for (const address of ['127.0.0.2', '127.0.0.3']) {
      server.code = 'ENOTFOUND';
      await assert.rejects(resolve(), /db.test failed: unknown host/);
      Object.assign(server, { code: '', address });
      assert.equal(await resolve(), address);
    }
  });

  it('keeps known addresses while the name servers are down', async () => {
    const { server, resolve } = setUp(1);
    await resolve();
    server.code = 'EAI_AGAIN';
    assert.equal(await resolve(), '127.0.0.1');
    await assert.rejects(resolve('other.test'), /name server \(EAI_AGAIN\)/);
    assert.equal(await resolve('::1'), '::1');
  });
});
