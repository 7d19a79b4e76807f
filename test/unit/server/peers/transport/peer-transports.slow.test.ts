/** The conformance suite of peer links, run over every transport. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { messageBytesMax } from '../../../../../src/base/limits.ts';
import type {
  FrameChannel,
  RequestFrame,
  ResponseFrame,
} from '../../../../../src/server/peers/codecs/frames.ts';
import { until } from '../../../../support/processes.ts';
import { helloOf } from '../fake-streams.ts';
import { certificateOf, identityOf, LinkFixture, type TlsMode } from './link-fixture.ts';

type Transport = 'sockets' | 'gRPC' | 'the fallback to gRPC';

function requestOf(bytes: number, id = 1): RequestFrame {
  const request = { operation: 'read-value', key: Buffer.alloc(bytes, id) } as const;
  return { kind: 'requests', requests: [{ id, timeoutMs: 1_000, request }] };
}

function responseOf(bytes: number, id = 1): ResponseFrame {
  return { kind: 'refusal', refusal: { reason: 'ring', message: String(id % 10).repeat(bytes) } };
}

/** At a megabyte each, more than the kernel and the proxy can buffer. */
const floodFrames = 24;

/** @returns whether the channel would take more. */
function flood<Frame>(channel: FrameChannel<Frame>, frame: Frame): boolean {
  for (let count = 1; count < floodFrames; count++) channel.send(frame);
  return channel.send(frame);
}

async function setUp(context: TestContext, transport: Transport, tls: TlsMode) {
  const fixture = new LinkFixture(context);
  const [own, other] = [identityOf('a', tls), identityOf('b', tls)];
  const server = await fixture.listen(
    other,
    transport === 'the fallback to gRPC' ? 'gRPC only' : 'peer port',
  );
  const dialer = transport === 'gRPC' ? fixture.grpcDialer(own) : fixture.socketDialer(own);
  return { fixture, server, dialer, own, other };
}

type SetUp = (context: TestContext) => ReturnType<typeof setUp>;

function deliveryConformance(start: SetUp): void {
  it('delivers small and large frames in order, in both directions', async (context) => {
    const { fixture, dialer } = await start(context);
    const { caller, callee } = await fixture.connect(dialer);
    const sizes = [1, 70_000, 2, messageBytesMax - 100, 3];
    const responses = sizes.map((bytes, index) => responseOf(bytes, index));
    for (const response of responses) callee.channel.send(response);
    for (const [index, bytes] of sizes.entries()) caller.channel.send(requestOf(bytes, index + 1));
    await until(
      'all frames arrive',
      () => callee.frames.length + caller.frames.length === 2 * sizes.length,
    );
    assert.deepEqual(caller.frames, responses);
    const ids = callee.frames.map((frame) => frame.kind === 'requests' && frame.requests[0]?.id);
    assert.deepEqual(ids, [1, 2, 3, 4, 5]);
  });

  it('applies backpressure in both directions until the peer reads', async (context) => {
    const { fixture, dialer } = await start(context);
    const proxy = await fixture.proxy();
    const { caller, callee } = await fixture.connect(dialer);
    proxy.forward.isHeld = proxy.backward.isHeld = true;
    assert.equal(flood(caller.channel, requestOf(1_000_000)), false);
    assert.equal(flood(callee.channel, responseOf(1_000_000)), false);
    // A handshake that bypasses the proxy gives a premature drain time to arrive.
    fixture.port = proxy.targetPort;
    await fixture.connect(dialer);
    assert.deepEqual([caller.drains, callee.drains], [0, 0]);
    proxy.forward.isHeld = proxy.backward.isHeld = false;
    proxy.pump();
    await until('both ends drain', () => caller.drains > 0 && callee.drains > 0);
    await until(
      'all frames arrive',
      () => callee.frames.length + caller.frames.length === 2 * floodFrames,
    );
  });

  it('closes the link instead of delivering an oversized frame', async (context) => {
    const { fixture, dialer } = await start(context);
    for (const sender of ['caller', 'callee']) {
      const { caller, callee } = await fixture.connect(dialer);
      if (sender === 'caller') caller.channel.send(requestOf(messageBytesMax));
      else callee.channel.send(responseOf(messageBytesMax));
      await until(
        'both ends close',
        () => caller.reason !== undefined && callee.reason !== undefined,
      );
      assert.deepEqual([...caller.frames, ...callee.frames], []);
    }
  });

  it('closes the link instead of throwing if a frame cannot be encoded', async (context) => {
    const { fixture, dialer } = await start(context);
    const { caller } = await fixture.connect(dialer);
    caller.channel.send({ kind: 'hello', hello: helloOf('a', { clockMs: -1 }), stream: 1n });
    await until('the link closes', () => caller.reason !== undefined);
  });
}

function closingConformance(start: SetUp): void {
  it('delivers the final frames when the callee closes, while the caller is sending', async (context) => {
    const { fixture, dialer } = await start(context);
    const { caller, callee } = await fixture.connect(dialer);
    const final = [responseOf(1_000_000), responseOf(1)];
    for (const frame of final) callee.channel.send(frame);
    callee.channel.close();
    caller.channel.send(requestOf(1_000_000));
    await until('the link closes', () => caller.reason !== undefined);
    assert.deepEqual(caller.frames, final);
    assert.equal(caller.reason, 'the peer ended the stream');
  });

  it('ends the session when the caller closes, and leaves no timer', async (context) => {
    const { fixture, dialer } = await start(context);
    const { caller, callee } = await fixture.connect(dialer);
    caller.channel.close();
    await until('the session ends', () => callee.reason !== undefined);
    await until('every connection is closed', () => fixture.time.pending === 0);
    assert.equal(caller.reason, undefined);
  });

  it('reports a reset connection at both ends', async (context) => {
    const { fixture, dialer } = await start(context);
    const proxy = await fixture.proxy();
    const { caller, callee } = await fixture.connect(dialer);
    proxy.reset();
    await until(
      'both ends close',
      () => caller.reason !== undefined && callee.reason !== undefined,
    );
  });

  it('keeps an active link, and ends the session of a silent caller', async (context) => {
    const { fixture, dialer } = await start(context);
    const proxy = await fixture.proxy();
    const { caller, callee } = await fixture.connect(dialer);
    for (let id = 1; id <= 10; id++) {
      caller.channel.send({ kind: 'ping', id });
      await until('the pong arrives', () => caller.frames.length === id);
      await fixture.time.advance(2_000);
    }
    assert.equal(callee.reason, undefined);
    proxy.forward.isHeld = true;
    await fixture.advanceUntil('the session ends', () => callee.reason !== undefined);
  });

  it('stops the server although the caller does not read', async (context) => {
    const { fixture, server, dialer } = await start(context);
    const proxy = await fixture.proxy();
    const { callee } = await fixture.connect(dialer);
    proxy.forward.isHeld = proxy.backward.isHeld = true;
    flood(callee.channel, responseOf(1_000_000));
    callee.channel.close();
    await server.stop();
    fixture.port = proxy.targetPort;
    assert.equal(await fixture.failureOf(dialer), 'connection refused');
  });
}

function tlsConformance(start: SetUp): void {
  it('refuses a hello that contradicts the certificate', async (context) => {
    const { fixture, dialer } = await start(context);
    const caller = fixture.dial(dialer, 'c');
    await until('the link closes', () => caller.reason !== undefined);
    assert.match(
      JSON.stringify(caller.frames),
      /^\[\{"kind":"refusal".*c presented the certificate of a/,
    );
    assert.deepEqual(fixture.accepted[0]?.frames, []);
  });

  it('uses the current certificate of both ends for each new link', async (context) => {
    const { fixture, dialer, own, other } = await start(context);
    const { caller } = await fixture.connect(dialer);
    Object.assign(own?.tls.identity ?? {}, { current: certificateOf('c') });
    const renamed = fixture.dial(dialer, 'c');
    await until('a welcome', () => renamed.frames[0]?.kind === 'welcome');
    Object.assign(other?.tls.identity ?? {}, { current: certificateOf('c') });
    assert.match(await fixture.failureOf(dialer), /cannot prove that it is b/);
    assert.equal(caller.reason, undefined);
  });
}

function shutdownConformance(start: SetUp): void {
  it('delivers the final frames when the server stops', async (context) => {
    const { fixture, server, dialer } = await start(context);
    const { caller, callee } = await fixture.connect(dialer);
    const final = [responseOf(1), responseOf(2), responseOf(3)];
    for (const frame of final) callee.channel.send(frame);
    callee.channel.close();
    await server.stop();
    await until('the link closes', () => caller.reason !== undefined);
    assert.deepEqual(caller.frames, final);
  });
}

for (const transport of ['sockets', 'gRPC', 'the fallback to gRPC'] as const) {
  for (const tls of ['off', 'require'] as const) {
    describe(`a peer link over ${transport} ${tls === 'off' ? 'without' : 'with'} TLS`, () => {
      const start: SetUp = (context) => setUp(context, transport, tls);
      it('uses that transport', async (context) => {
        const { fixture, dialer } = await start(context);
        const { caller } = await fixture.connect(dialer);
        assert.equal(caller.fallbacks, transport === 'the fallback to gRPC' ? 1 : 0);
      });
      deliveryConformance(start);
      closingConformance(start);
      // grpc-js writes later than the server destroys its connections.
      if (transport === 'sockets') shutdownConformance(start);
      if (tls === 'require') tlsConformance(start);
    });
  }
}
