import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { constants, createServer, type Http2Server, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import type { QuorateError } from '../../../../src/base/quorate-error.ts';
import { describeError } from '../../../../src/cli/framework/exit-code.ts';
import { Channel } from '../../../../src/client/transport/channel.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { TestCluster } from '../../../../src/testing/index.ts';
import { methods } from '../../../../src/wire/schema/methods.ts';
import { freePorts, temporaryFolder, until } from '../../../support/processes.ts';
import { isRetained, viewOf } from '../../../support/runtime/retained-bytes.ts';
import { ClusterCertificates } from '../../../support/security/cluster-certificates.ts';

async function connect(server: Http2Server, test: TestContext): Promise<Channel> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const channel = new Channel(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  test.after(() => {
    channel.destroy();
    server.close();
  });
  await channel.connect(5_000);
  return channel;
}

describe('a refused stream', () => {
  const { NGHTTP2_REFUSED_STREAM: refused } = constants;
  // HAProxy refuses a stream that it has forwarded when it loses its node.
  for (const [name, refuse] of Object.entries<(stream: ServerHttp2Stream) => void>({
    'without a GOAWAY': (stream) => stream.close(refused),
    'after a GOAWAY that accepts it': (stream) => {
      stream.session?.goaway(constants.NGHTTP2_NO_ERROR, stream.id);
      stream.close(refused);
    },
    'by a GOAWAY with an error': (stream) => stream.session?.goaway(refused, stream.id),
  })) {
    it(`may have been processed if it is refused ${name}`, async (test) => {
      const server = createServer().on('stream', (stream: ServerHttp2Stream) =>
        refuse(stream.on('error', () => undefined)),
      );
      const channel = await connect(server, test);
      const end = await new Promise<QuorateError | undefined>((onEnd) => {
        const ignore = () => undefined;
        channel.openPipeline({ onMessage: ignore, onDrain: ignore, onEnd });
      });
      assert.equal(end?.code, 'CONNECTION_FAILED');
      await channel.connect(5_000);
      await assert.rejects(channel.call(methods.dropHints, { node: 'a' }, 5_000), {
        mayHaveApplied: true,
      });
    });
  }

  it('counts as unprocessed if its pending write crosses a GOAWAY', async (test) => {
    // The first stream stays open, and so keeps the connection from closing after the GOAWAY.
    const server = createServer().on('stream', (stream: ServerHttp2Stream) => {
      stream.on('error', () => undefined);
      if (stream.id === 5) stream.session?.goaway(constants.NGHTTP2_NO_ERROR, 1);
    });
    const channel = await connect(server, test);
    // These requests exceed the flow control window, which the server never extends.
    const write = () => channel.call(methods.dropHints, { node: 'a'.repeat(200_000) }, 5_000);
    const accepted = assert.rejects(write(), { mayHaveApplied: true });
    const pipelineEnd = new Promise((onEnd) => {
      const ignore = () => undefined;
      const pipeline = channel.openPipeline({ onMessage: ignore, onDrain: ignore, onEnd });
      pipeline.write(Buffer.alloc(200_000));
    });
    await assert.rejects(write(), { code: 'CONNECTION_FAILED', mayHaveApplied: false });
    assert.equal(await pipelineEnd, undefined);
    channel.destroy();
    await accepted;
  });
});

it('distinguishes a server that drops connections from a closed port', async (test) => {
  const folder = temporaryFolder();
  test.after(folder.remove);
  const certificate = new ClusterCertificates(folder.path).client();
  const server = createTcpServer((socket) => socket.destroy()).unref();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const target = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const assertFails = async (expected: RegExp) => {
    for (const credentials of [{}, { certificate }]) {
      const channel = new Channel(target, credentials);
      const error = await channel.connect(5_000).catch((thrown) => thrown);
      channel.close();
      assert.match(describeError(error).join(), expected);
    }
  };
  await assertFails(/at its connection limit.*a server is listening there/);
  await once(server.close(), 'close');
  await assertFails(/the connection was refused.*is a cluster running there/);
});

describe('a channel whose node restarts', () => {
  it('reconnects unless it is single-use', async (test) => {
    const cluster = await TestCluster.start({ nodes: 1 });
    test.after(() => cluster.stop());
    const reusable = new Channel(cluster.address('replica0'));
    const singleUse = new Channel(cluster.address('replica0'), { isSingleUse: true });
    for (const channel of [reusable, singleUse]) {
      test.after(() => channel.close());
      await channel.connect(5_000);
    }
    for (let round = 0; round < 3; round++) {
      await cluster.kill('replica0');
      await cluster.restart('replica0');
      // By the time a new client has connected, the channels have seen the reset.
      await (await cluster.connect()).close();
      if (round !== 1) await reusable.connect(5_000);
      assert.equal((await reusable.call(methods.describeCluster, {}, 5_000)).node, 'replica0');
      const write = singleUse.call(methods.dropHints, { node: 'a' }, 5_000);
      await assert.rejects(write, { code: 'CONNECTION_FAILED', mayHaveApplied: false });
    }
  });
});

it('an open stream does not retain the block in which its request was encoded', async (test) => {
  const server = createServer().on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => undefined).respond({ 'content-type': 'application/grpc' });
    stream.resume().on('end', () => stream.write(Buffer.alloc(5)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const channel = new Channel(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  let block: WeakRef<object> | undefined;
  const requestSerialize = () => {
    const message = viewOf('request');
    block = new WeakRef(message.buffer);
    return message;
  };
  const responses = channel.stream({ ...methods.watch, requestSerialize }, {});
  const stream = responses[Symbol.asyncIterator]();
  test.after(async () => {
    await stream.return?.();
    channel.close();
    server.close();
  });
  await stream.next();
  assert.equal(await isRetained(block ?? assert.fail()), false);
});

/** Records the sockets that this process opens to a port during a test. */
function recordSockets(test: TestContext, port: number | undefined): readonly WeakRef<object>[] {
  const sockets: WeakRef<object>[] = [];
  const onSocket = (message: unknown) => {
    const { socket } = Object(message);
    socket.once('connectionAttempt', (_ip: string, target: number) => {
      if (target === port) sockets.push(new WeakRef(socket));
    });
  };
  subscribe('net.client.socket', onSocket);
  test.after(() => unsubscribe('net.client.socket', onSocket));
  return sockets;
}

it('does not retain the sockets of its earlier connections', async (test) => {
  const server = createServer().on('stream', (stream: ServerHttp2Stream) =>
    stream.session?.destroy(),
  );
  const channel = await connect(server, test);
  const sockets = recordSockets(test, (server.address() as AddressInfo).port);
  while (sockets.length < 4) await assert.rejects(channel.call(methods.describeCluster, {}, 5_000));
  assert.equal(await isRetained(sockets[0] ?? assert.fail()), false);
});

it('neither retains refused attempts, nor repeats them once it is closed', async (test) => {
  const [port] = await freePorts(1);
  const sockets = recordSockets(test, port);
  const channel = new Channel(`127.0.0.1:${port}`);
  test.after(() => channel.destroy());
  await assert.rejects(channel.connect(5_000), { code: 'CONNECTION_FAILED' });
  await until('gRPC retries', () => sockets.length >= 3);
  assert.equal(await isRetained(sockets[0] ?? assert.fail()), false);
  channel.destroy();
  const { length } = sockets;
  // Longer than the greatest reconnect backoff.
  await sleep(new SystemClock(), 1_300);
  assert.equal(sockets.length, length);
});

it('lets a call that was sent finish after it is closed', async (test) => {
  const server = createServer();
  const channel = await connect(server, test);
  const call = channel.call(methods.dropHints, { node: 'a' }, 5_000);
  const [stream] = await once(server, 'stream');
  channel.close();
  await once(stream.session, 'goaway');
  stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }));
  stream.resume().end(Buffer.alloc(5));
  await assert.doesNotReject(call);
});
