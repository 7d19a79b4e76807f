import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer } from 'node:net';
import { describe, it } from 'node:test';
import { systemResolver } from '../../../../../src/runtime/host-resolver.ts';
import { skipWithoutNginx, startNginx } from '../../../../support/network/nginx.ts';
import { freePorts, until } from '../../../../support/processes.ts';
import { skipWithoutLinux } from '../../../../support/requirements.ts';
import { host, identityOf, LinkFixture } from './link-fixture.ts';

describe('SocketDialer', () => {
  it('logs the fallback once, and returns to a socket when the peer is upgraded', async (context) => {
    const fixture = new LinkFixture(context);
    const dialer = fixture.socketDialer();
    const fallbacks: number[] = [];
    for (const kind of ['peer port', 'gRPC only', 'gRPC only', 'peer port'] as const) {
      await fixture.listen(undefined, kind);
      fallbacks.push((await fixture.connect(dialer)).caller.fallbacks);
    }
    assert.deepEqual(fallbacks, [0, 1, 1, 0]);
    assert.deepEqual(fixture.log, [
      'info peer link changed transport {"peer":"b","transport":"gRPC"}',
      'info peer link changed transport {"peer":"b","transport":"socket"}',
    ]);
  });

  it('falls back to gRPC through an HTTP/2 proxy', { skip: skipWithoutNginx }, async (context) => {
    const fixture = new LinkFixture(context);
    await fixture.listen();
    const [port = 0] = await freePorts(1);
    const location = `location / { grpc_pass ${host}:${fixture.port}; }`;
    context.after(await startNginx(`server { listen ${host}:${port} http2; ${location} }`));
    fixture.port = port;
    assert.equal((await fixture.connect(fixture.socketDialer())).caller.fallbacks, 1);
  });

  it('leaves no connection to an HTTP/2 server that rejected the preface', async (context) => {
    const fixture = new LinkFixture(context);
    let streams = 0;
    const server = createHttp2Server().on('stream', (stream) => {
      stream.on('error', () => undefined);
      streams++;
    });
    const connections = await fixture.listenWith(server);
    fixture.dial(fixture.socketDialer());
    await until('only the gRPC connection is open', () => streams === 1 && connections.size === 1);
  });

  for (const tls of ['off', 'accept', 'require'] as const) {
    it(`closes its connection to a silent peer without a fallback (TLS: ${tls})`, async (context) => {
      const fixture = new LinkFixture(context);
      let hasInput = false;
      const server = createServer((socket) => socket.on('data', () => (hasInput = true)));
      const connections = await fixture.listenWith(server);
      const caller = fixture.dial(fixture.socketDialer(identityOf('a', tls)));
      await until('the dialer waits for a response', () => hasInput);
      caller.channel.close();
      await until('no connection is open', () => connections.size + fixture.time.pending === 0);
      assert.deepEqual([caller.fallbacks, caller.reason], [0, undefined]);
    });
  }

  it('uses the shared resolver, and any address that accepts the connection', async (context) => {
    if (skipWithoutLinux) return context.skip(skipWithoutLinux);
    const fixture = new LinkFixture(context);
    await fixture.listen();
    const dialer = fixture.socketDialer(undefined, 'b.test');
    const addresses = ['127.0.0.2', host].map((address) => ({ address, family: 4 }));
    const resolve = context.mock.method(systemResolver, 'resolve', async () => addresses);
    assert.equal((await fixture.connect(dialer)).caller.fallbacks, 0);
    resolve.mock.mockImplementation(() => Promise.reject(new Error('DNS lookup failed')));
    assert.equal(await fixture.failureOf(dialer), 'DNS lookup failed');
  });

  for (const tls of ['off', 'require'] as const) {
    it(`skips addresses that accept connections without a node (TLS: ${tls})`, async (context) => {
      if (skipWithoutLinux) return context.skip(skipWithoutLinux);
      const fixture = new LinkFixture(context);
      await fixture.listen(identityOf('b', tls));
      const stale = {
        '127.0.0.2': createServer((socket) => socket.on('error', () => undefined).resume()),
        '127.0.0.3': createServer((socket) => socket.destroy()),
      };
      for (const [address, server] of Object.entries(stale)) {
        await once(server.listen(fixture.port, address), 'listening');
        context.after(() => void server.close());
      }
      const addresses = [...Object.keys(stale), host].map((address) => ({ address, family: 4 }));
      context.mock.method(systemResolver, 'resolve', async () => addresses);
      const { caller } = await fixture.connect(
        fixture.socketDialer(identityOf('a', tls), 'b.test'),
      );
      assert.equal(caller.fallbacks, 0);
    });
  }
});

describe('SocketDialer during a migration to TLS', () => {
  const compatible = [
    ['off', 'accept'],
    ['accept', 'off'],
    ['accept', 'accept'],
    ['accept', 'require'],
    ['require', 'accept'],
  ] as const;
  for (const [own, other] of compatible) {
    it(`connects from "${own}" to "${other}" on either transport`, async (context) => {
      const fixture = new LinkFixture(context);
      const dialer = fixture.socketDialer(identityOf('a', own));
      await fixture.listen(identityOf('b', other));
      assert.equal((await fixture.connect(dialer)).caller.fallbacks, 0);
      await fixture.listen(identityOf('b', other), 'gRPC only');
      assert.equal((await fixture.connect(dialer)).caller.fallbacks, 1);
    });
  }

  const incompatible = [
    ['off', 'require', /this node requires TLS/],
    ['require', 'off', /it does not use TLS|during the TLS handshake/],
  ] as const;
  for (const [own, other, reason] of incompatible) {
    it(`explains why "${own}" cannot connect to "${other}"`, async (context) => {
      const fixture = new LinkFixture(context);
      await fixture.listen(identityOf('b', other));
      assert.match(await fixture.failureOf(fixture.socketDialer(identityOf('a', own))), reason);
      assert.deepEqual(fixture.accepted, []);
    });
  }
});
