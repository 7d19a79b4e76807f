import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { PeerLink } from '../../../../src/server/peers/peer-link.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { FakeDialer, healthyStatus, helloOf, sampleStats, welcomeOf } from './fake-streams.ts';

describe('PeerLink', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let dialer: FakeDialer;
  let link: PeerLink;
  let events: string[];
  let errors: string[];
  let chance: number;
  let isWelcome: boolean;
  let ownCluster: string;

  beforeEach(() => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    dialer = new FakeDialer(() => time.nowMs);
    events = [];
    errors = [];
    const logger = { ...silentLogger, error: (event: string) => errors.push(event) };
    chance = 0.999_999;
    isWelcome = true;
    ownCluster = 'cluster';
    const random = { fraction: () => chance, uint64: () => 7n };
    link = new PeerLink(
      { ...contextOf(clock), logger, random },
      {
        dialer,
        peer: 'b',
        pingPhase: 0,
        hello: () => helloOf('a', { clockMs: clock.realtimeMs() }),
        maySendRing: () => true,
        judge: () => (isWelcome ? undefined : { reason: 'ring', message: 'the rings differ' }),
        isSameCluster: ({ clusterId }) => clusterId !== '' && clusterId === ownCluster,
        listener: {
          onWelcome: (welcome) => events.push(`welcome ${welcome.incarnation}`),
          onMark: (_peer, mark) => events.push(`mark ${mark}`),
          onLive: () => events.push('live'),
          onNotLive: () => events.push('not live'),
          onRefused: () => undefined,
          onAttempted: () => events.push('attempted'),
          onClock: (_peer, clockMs, sent, received) =>
            events.push(`clock ${clockMs} after ${received.monotonicMs - sent.monotonicMs} ms`),
        },
      },
    );
  });

  const welcome = () => dialer.answer(welcomeOf(helloOf('b')));

  it('gives the fallback transport a full handshake timeout, and reports no failure', async () => {
    link.start();
    await time.advance(1_500);
    dialer.stream.handlers.onNegotiated?.('gRPC');
    await time.advance(1_900);
    assert.deepEqual(events, []);
    await time.advance(101);
    assert.equal(link.problem, 'the handshake timed out');
  });

  it('logs alternating refusals once each', async () => {
    link.start();
    for (const message of 'xyxyxy') {
      dialer.answer({ kind: 'refusal', refusal: { reason: 'ring', message } });
      await time.advance(1_000);
    }
    assert.deepEqual(errors, ['peer refused', 'peer refused']);
  });

  it('sends a hello first and is live after the welcome', () => {
    link.start();
    const [first] = dialer.stream.channel.sent;
    assert.deepEqual(first, {
      kind: 'hello',
      hello: helloOf('a', { clockMs: clock.realtimeMs() }),
      stream: 7n,
    });
    assert.equal(link.isLive(), false);
    welcome();
    assert.equal(link.isLive(), true);
    assert.equal(link.problem, '');
    assert.deepEqual(events.sort(), ['attempted', 'live', 'welcome 1']);
  });

  it('reconnects with exponential backoff from 100 ms to 1 s', async () => {
    link.start();
    for (let attempt = 0; attempt < 7; attempt++) {
      dialer.stream.handlers.onClosed('connection refused');
      const { length } = dialer.streams;
      await time.until(() => dialer.streams.length > length, 2_000);
    }
    const waits = dialer.streams.slice(1).map(({ atMs }, index) => {
      return atMs - (dialer.streams[index]?.atMs ?? 0);
    });
    assert.deepEqual(
      waits.map((ms) => Math.round(ms)),
      [100, 200, 400, 800, 1_000, 1_000, 1_000],
    );
    assert.equal(link.problem, 'connection refused');
  });

  it('adds jitter to the backoff', async () => {
    chance = 0;
    link.start();
    const startMs = time.nowMs;
    dialer.stream.handlers.onClosed('connection refused');
    await time.advance(100);
    assert.equal(dialer.stream.atMs - startMs, 75);
  });

  it('resets the backoff after a successful connection', async () => {
    link.start();
    for (let attempt = 0; attempt < 4; attempt++) {
      dialer.stream.handlers.onClosed('connection refused');
      await time.advance(1_000);
    }
    welcome();
    dialer.stream.handlers.onClosed('connection reset');
    const { length } = dialer.streams;
    await time.advance(100);
    assert.equal(dialer.streams.length, length + 1);
  });

  it('times out a handshake after 2 s', async () => {
    link.start();
    const { channel } = dialer.stream;
    await time.advance(1_999);
    assert.equal(channel.isClosed, false);
    await time.advance(1);
    assert.equal(channel.isClosed, true);
    await time.advance(100);
    assert.equal(dialer.streams.length, 2);
  });

  it('pings every 500 ms and reports the peer clock', async () => {
    link.start();
    welcome();
    await time.advance(3);
    dialer.pong(777);
    assert.equal(link.roundTripMs, 3);
    assert.ok(events.includes('clock 777 after 3 ms'));
    await time.advance(1_497);
    assert.equal(dialer.stream.channel.take('ping').length, 3);
  });

  it('aligns its pings with the other links of its node', async () => {
    await time.advance(320);
    link.start();
    welcome();
    const { channel } = dialer.stream;
    const moments: number[] = [];
    for (let ms = 0; ms < 1_700; ms++) {
      if (channel.take('ping').length > 0) moments.push(time.nowMs);
      await time.advance(1);
      dialer.answer({ kind: 'replies', replies: [] });
    }
    // The first ping follows the welcome. Later ones are aligned, skipping a tick that is too
    // close.
    assert.deepEqual(moments, [1_320, 2_000, 2_500, 3_000]);
  });

  it('reports the peer as not live within 500 ms of a 1.5 s silence', async () => {
    link.start();
    welcome();
    events.length = 0;
    await time.advance(1_500);
    assert.equal(link.isLive(), true);
    await time.advance(1);
    assert.equal(link.isLive(), false);
    assert.match(link.problem, /silent for 1501 ms/);
    await time.advance(500);
    assert.deepEqual(events, ['not live']);
  });

  it('becomes live again when a frame arrives on the same stream', async () => {
    link.start();
    welcome();
    await time.advance(3_000);
    events.length = 0;
    dialer.pong(5);
    assert.equal(link.isLive(), true);
    assert.ok(events.includes('live'));
    assert.equal(dialer.streams.length, 1);
  });

  it('reconnects after 5 s of silence', async () => {
    link.start();
    welcome();
    await time.advance(5_000);
    assert.equal(dialer.stream.channel.isClosed, false);
    await time.advance(501);
    assert.equal(dialer.streams[0]?.channel.isClosed, true);
    await time.advance(100);
    assert.equal(dialer.streams.length, 2);
    assert.deepEqual(
      dialer.stream.channel.sent.map(({ kind }) => kind),
      ['hello'],
    );
  });

  it('ignores events from an abandoned stream', async () => {
    link.start();
    const [old] = dialer.streams;
    await time.advance(2_100);
    old?.handlers.onFrame(welcomeOf(helloOf('b')));
    assert.equal(link.isLive(), false);
    welcome();
    old?.handlers.onClosed('late close');
    assert.equal(link.isLive(), true);
  });

  it('reports a refusal and retries until it is accepted', async () => {
    link.start();
    const refusal = { reason: 'duplicate-node', message: 'another a runs' } as const;
    dialer.answer({ kind: 'refusal', refusal });
    assert.deepEqual(link.refusal, refusal);
    assert.equal(link.problem, 'another a runs');
    await time.advance(100);
    welcome();
    assert.equal(link.refusal, undefined);
    assert.equal(link.isLive(), true);
  });

  it('refuses a peer whose welcome fails validation', () => {
    isWelcome = false;
    link.start();
    welcome();
    assert.equal(link.isLive(), false);
    assert.equal(link.refusal?.reason, 'ring');
    assert.equal(dialer.stream.channel.isClosed, true);
    assert.ok(!events.includes('live'));
  });

  it('refuses a peer with an unexpected name', () => {
    link.start();
    dialer.answer(welcomeOf(helloOf('c')));
    assert.equal(link.refusal?.reason, 'unknown-node');
    assert.equal(link.refusal.addressFault, 'wrong-node');
    assert.equal(link.isLive(), false);
  });

  it('carries requests only once both nodes have the same cluster ID', () => {
    ownCluster = '';
    link.start();
    dialer.answer(welcomeOf(helloOf('b', { clusterId: '' })));
    assert.equal(link.isLive(), false);
    assert.equal(link.welcome?.node, 'b');
    dialer.pong(777);
    assert.ok(events.includes('clock 777 after 0 ms'), 'their clocks are compared already');
    welcome();
    assert.equal(link.isLive(), false, 'this node has not joined');
    ownCluster = 'cluster';
    link.join();
    assert.equal(link.isLive(), true);
  });

  it('repeats a confirmation request on each connection until the peer responds', async () => {
    link.start();
    const answers: boolean[] = [];
    const asked = () => dialer.stream.channel.take('confirm').map(({ stream }) => stream);
    link.confirm(5n, (isOwn) => answers.push(isOwn));
    assert.deepEqual(asked(), [5n], 'before it is welcomed itself');
    dialer.stream.handlers.onClosed('connection reset');
    await time.advance(100);
    assert.deepEqual(asked(), [5n]);
    dialer.answer({ kind: 'confirmed', stream: 5n, isOwn: false });
    assert.deepEqual(answers, [false]);
    dialer.stream.handlers.onClosed('connection reset');
    await time.advance(200);
    assert.deepEqual(asked(), []);
  });

  it('reconnects when the peer calls while the outbound stream is silent', async () => {
    link.start();
    welcome();
    await time.advance(1_501);
    link.confirm(5n, () => undefined);
    assert.equal(dialer.streams.length, 2);
    assert.deepEqual(
      dialer.stream.channel.sent.map(({ kind }) => kind),
      ['hello', 'confirm'],
    );
  });

  it('reports each new data mark once', () => {
    link.start();
    welcome();
    for (const mark of [0n, 3n, 3n, 4n]) {
      dialer.answer({
        kind: 'pong',
        id: 99,
        clockMs: 0,
        status: healthyStatus,
        mark,
        heartbeatStats: sampleStats,
      });
    }
    assert.deepEqual(
      events.filter((event) => event.startsWith('mark')),
      ['mark 3', 'mark 4'],
    );
  });

  it('disconnects on a second welcome', () => {
    link.start();
    welcome();
    welcome();
    assert.equal(link.isLive(), false);
  });

  it('does not reconnect after stop', async () => {
    link.start();
    welcome();
    link.stop();
    assert.equal(dialer.stream.channel.isClosed, true);
    assert.equal(link.isLive(), false);
    await time.advance(10_000);
    assert.equal(dialer.streams.length, 1);
  });

  it('does not reconnect when stopped during the backoff', async () => {
    link.start();
    dialer.stream.handlers.onClosed('connection refused');
    link.stop();
    await time.advance(10_000);
    assert.equal(dialer.streams.length, 1);
  });
});
