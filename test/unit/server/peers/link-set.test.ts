import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { evenOwners, type RingKeeper } from '../../../../src/model/ring.ts';
import { readClock } from '../../../../src/runtime/clock.ts';
import { silentLogger } from '../../../../src/runtime/logger.ts';
import { StaticMembership } from '../../../../src/server/membership/membership.ts';
import type { Hello, ResponseFrame } from '../../../../src/server/peers/codecs/frames.ts';
import type { KnownData, OwnData } from '../../../../src/server/peers/identity/data-history.ts';
import { ownRelease } from '../../../../src/server/peers/identity/handshake.ts';
import { SeenFrames } from '../../../../src/server/peers/identity/seen-frames.ts';
import { LinkSet } from '../../../../src/server/peers/link-set.ts';
import { ClockMonitor } from '../../../../src/server/protocol/clock-monitor.ts';
import { nextEpoch } from '../../../../src/server/ring/ring-change.ts';
import { MemoryTables } from '../../../../src/server/storage/tables/memory-tables.ts';
import { contextOf, ringOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import {
  dataOf,
  FakeChannel,
  FakeDialer,
  healthyStatus,
  helloOf,
  sampleStats,
  welcomeOf,
} from './fake-streams.ts';

const ring = ringOf('a', 'b', 'c');
const hello = (node: string, incarnation = 1n) =>
  helloOf(node, { incarnation, ringOrigin: ring.digest() });

/** An in-memory OwnData. */
class FakeOwnData implements OwnData {
  origin = dataOf('1-a');
  clusterId = 'cluster';

  async joinCluster(clusterId: string): Promise<void> {
    this.clusterId = clusterId;
  }

  addReplaced(ids: readonly string[]): void {
    this.origin = { ...this.origin, replaced: [...this.origin.replaced, ...ids] };
  }

  supersede(): void {
    this.addReplaced([this.origin.id]);
  }

  mark(entropy: bigint): void {
    this.origin = { ...this.origin, marks: [...this.origin.marks, entropy] };
  }
}

describe('LinkSet', () => {
  let time: SimulatedTime;
  let dialers: Map<string, FakeDialer>;
  let membership: StaticMembership;
  let clockMonitor: ClockMonitor;
  let links: LinkSet;
  let keeper: RingKeeper;
  let recovered: string[];
  let calls = 0;
  let known: Map<string, KnownData>;
  let own: FakeOwnData;
  let warnings: string[];
  let handled: number;

  beforeEach(() => {
    time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    dialers = new Map(['b', 'c'].map((node) => [node, new FakeDialer(() => time.nowMs)]));
    membership = new StaticMembership({ current: ring });
    recovered = [];
    known = new Map();
    own = new FakeOwnData();
    warnings = [];
    handled = 0;
    membership.onRecovered((node) => recovered.push(node));
    const start = readClock(clock);
    const context = contextOf(clock, ring);
    keeper = context.ring;
    clockMonitor = new ClockMonitor(start, 2);
    links = new LinkSet({
      ...context,
      logger: { ...silentLogger, warn: (event) => warnings.push(event) },
      clusterName: 'test',
      incarnation: 100n,
      membership,
      clockMonitor,
      service: { status: healthyStatus, handle: () => handled++ },
      heartbeatStats: () => sampleStats,
      ownData: own,
      peerData: {
        knownOf: (node) => known.get(node),
        forget: (node) => known.delete(node),
        remember: (node, data) => known.set(node, data),
      },
      seenFrames: new SeenFrames(new MemoryTables({ clock })),
      dialerOf: (node) => dialerTo(node),
    });
  });

  function dialerTo(node: string): FakeDialer {
    const dialer = dialers.get(node);
    assert.ok(dialer);
    return dialer;
  }

  const welcome = (node: string, incarnation = 1n) =>
    dialerTo(node).answer(welcomeOf(hello(node, incarnation)));

  /**
   * Opens an inbound stream that claims to be from a node, and completes the confirmation.
   *
   * @param isOwn whether the node at that name's address confirms the stream.
   */
  function call(greeting: Hello, isOwn: boolean | 'no answer' = true) {
    const channel = new FakeChannel<ResponseFrame>();
    const session = links.accept(channel);
    const stream = BigInt(++calls);
    session.onFrame({ kind: 'hello', hello: greeting, stream });
    if (isOwn !== 'no answer') dialers.get(greeting.node)?.confirm(stream, isOwn);
    const answers = () =>
      channel.sent.map((frame) => (frame.kind === 'refusal' ? frame.refusal.reason : frame.kind));
    return { channel, session, answers };
  }

  it('dials every peer with the same hello that it sends in welcomes', () => {
    void links.start();
    const said = {
      incarnation: 100n,
      ringOrigin: ring.digest(),
      data: dataOf('1-a'),
      release: ownRelease,
      versionBaseline: 0n,
      hasUsers: false,
    };
    const [sent] = dialerTo('c').stream.channel.sent;
    assert.equal(sent?.kind, 'hello');
    assert.deepEqual({ ...sent.hello, clockMs: 0 }, helloOf('a', said));
    const [answer] = call(hello('b')).channel.take('welcome');
    assert.deepEqual({ ...answer?.hello, clockMs: 0 }, helloOf('a', said));
    assert.equal(links.linkTo('a'), undefined);
  });

  for (const release of [
    { version: '0.7.0', capabilities: ownRelease.capabilities },
    { version: '1.0.0', capabilities: ['zones'] },
  ]) {
    it(`refuses ${release.version} with ${release.capabilities.length} capabilities, after it has confirmed the stream`, () => {
      void links.start();
      const old = { ...hello('b'), release };
      assert.deepEqual(call(old, 'no answer').answers(), []);
      assert.deepEqual(call(old).answers(), ['protocol-version']);
      dialerTo('b').answer(welcomeOf(old));
      const [refusal] = links.peerRefusals();
      assert.match(
        refusal?.message ?? '',
        /b runs Quorate .*stop all nodes.*every node to 1\.0\.2/,
      );
    });
  }

  it('accepts a later release with unknown capabilities, and reports its version', () => {
    void links.start();
    const release = { version: '10.0.0', capabilities: [...ownRelease.capabilities, 'future'] };
    dialerTo('b').answer(welcomeOf({ ...hello('b'), release }));
    assert.deepEqual([links.versionOf('b'), links.versionOf('c')], ['10.0.0', undefined]);
  });

  it('serves a caller only after the named node confirms the stream', async () => {
    void links.start();
    const unheard = call(hello('b'), 'no answer');
    assert.deepEqual(unheard.answers(), []);
    unheard.session.onFrame({ kind: 'requests', requests: [] });
    assert.deepEqual(unheard.answers(), ['protocol']);
    assert.deepEqual(call(hello('b'), true).answers(), ['welcome']);
    const impostor = call(hello('b', 2n), false);
    assert.deepEqual(impostor.answers(), ['duplicate-node']);
    assert.equal(impostor.channel.isClosed, true);
    const mute = call(hello('b'), 'no answer');
    await time.advance(1_500);
    assert.deepEqual(mute.answers(), ['unconfirmed']);
  });

  it('reads no storage for a caller that is still unconfirmed when it stops', async (test) => {
    void links.start();
    call(hello('b'), 'no answer');
    links.stop();
    const reads = test.mock.method(known, 'get');
    await time.advance(1_500);
    assert.equal(reads.mock.callCount(), 0);
  });

  it('stops a second process whose directory has been replaced, without blaming the node', async () => {
    void links.start();
    dialerTo('b').answer(welcomeOf({ ...hello('b'), data: dataOf('2-b', { replaced: ['1-b'] }) }));
    const former = { ...hello('b', 2n), data: dataOf('1-b') };
    assert.deepEqual(call(former, false).answers(), ['data']);
    assert.deepEqual([links.isLive('b'), links.hasRefusedData('b')], [true, false]);
    const whileDown = call(former, 'no answer');
    await time.advance(1_500);
    assert.deepEqual([whileDown.answers(), links.hasRefusedData('b')], [['data'], false]);
  });

  it('stores nothing from an inbound hello, genuine or forged', () => {
    void links.start();
    const forged = { ...hello('b', 9n), data: dataOf('forged') };
    for (const isOwn of ['no answer', false, true] as const) call(forged, isOwn);
    assert.equal(known.size, 0);
    assert.deepEqual(recovered, []);
    dialerTo('b').answer(welcomeOf({ ...hello('b'), data: dataOf('1-b') }));
    assert.equal(known.get('b')?.id, '1-b');
    assert.equal(links.isLive('b'), true);
  });

  it('skips the backoff for a peer that connects, without dialing twice', async () => {
    call(hello('b'), 'no answer');
    assert.equal(dialerTo('b').streams.length, 0, 'it has not started');
    void links.start();
    call(hello('b'));
    assert.equal(dialerTo('b').streams.length, 1, 'it dials already');
    dialerTo('b').stream.handlers.onClosed('connection refused');
    call(hello('b'));
    assert.equal(dialerTo('b').streams.length, 2);
    welcome('b');
    call(hello('b'));
    await time.advance(200);
    assert.equal(dialerTo('b').streams.length, 2);
    assert.equal(links.isLive('b'), true);
  });

  it('finishes starting once every link has connected or failed', async () => {
    let isSettled = false;
    const started = links.start().then(() => {
      isSettled = true;
    });
    welcome('b');
    await time.advance(1);
    assert.equal(isSettled, false);
    assert.deepEqual(
      ['b', 'c'].map((node) => links.isUnknown(node)),
      [false, true],
    );
    dialerTo('c').stream.handlers.onClosed('connection refused');
    await started;
    assert.equal(links.isUnknown('c'), false);
  });

  it('finishes starting after 2 s even if no peer responds', async () => {
    let isSettled = false;
    void links.start().then(() => {
      isSettled = true;
    });
    await time.advance(1_999);
    assert.equal(isSettled, false);
    await time.advance(1);
    assert.equal(isSettled, true);
  });

  it('reports itself as always live, and a peer as live while its link is', () => {
    void links.start();
    assert.deepEqual(
      ['a', 'b', 'z'].map((node) => links.isLive(node)),
      [true, false, false],
    );
    const live: string[] = [];
    links.onLive((node) => live.push(node));
    welcome('b');
    assert.equal(links.isLive('b'), true);
    assert.deepEqual(live, ['b']);
  });

  it('reports peer incarnations to the membership', () => {
    void links.start();
    welcome('b', 7n);
    assert.deepEqual(recovered, ['b']);
    assert.equal(membership.view().incarnations.get('b'), 7n);
  });

  it('closes the old stream of a node that opens a new one', () => {
    void links.start();
    const old = call(hello('b'));
    assert.deepEqual(call(hello('b')).answers(), ['welcome']);
    assert.equal(old.channel.isClosed, true);
  });

  it('logs the refusals of two alternating callers once each', () => {
    void links.start();
    for (const node of 'xyxyxy') call(hello(node));
    assert.deepEqual(warnings, ['node refused', 'node refused']);
  });

  it('logs a repeated refusal once, and again after the node has been accepted', () => {
    void links.start();
    const wrong = { ...hello('b'), ringOrigin: 'another ring' };
    for (let round = 0; round < 3; round++) assert.deepEqual(call(wrong).answers(), ['ring']);
    assert.deepEqual(warnings, ['node refused']);
    assert.deepEqual(call(hello('b')).answers(), ['welcome']);
    call(wrong);
    assert.equal(warnings.length, 2);
  });

  it('refuses another process that uses its own name', () => {
    assert.deepEqual(call(hello('a', 200n)).answers(), ['duplicate-node']);
  });

  it('feeds clock samples to the monitor and drops those of unreachable peers', async () => {
    void links.start();
    for (const node of ['b', 'c']) {
      welcome(node);
      dialerTo(node).pong(1_767_225_600_000 + time.nowMs + 30);
    }
    assert.equal(clockMonitor.aheadMs('b'), 30);
    dialerTo('b').stream.handlers.onClosed('connection reset');
    assert.equal(clockMonitor.aheadMs('b'), undefined);
    assert.equal(clockMonitor.aheadMs('c'), 30);
  });

  it('reports permanent refusals only while no peer accepts it', async () => {
    void links.start();
    const refusal = { reason: 'ring', message: 'the rings differ' } as const;
    dialerTo('b').answer({ kind: 'refusal', refusal });
    assert.deepEqual(links.peerRefusals(), [refusal]);
    const passing = { reason: 'unconfirmed', message: 'no answer' } as const;
    dialerTo('c').answer({ kind: 'refusal', refusal: passing });
    assert.deepEqual(links.peerRefusals(), [refusal]);
    await time.advance(200);
    welcome('c');
    assert.deepEqual(links.peerRefusals(), []);
  });

  it('serves no request until it has tried every peer and none knows another process', async () => {
    void links.start();
    welcome('b');
    const request = { operation: 'read-version', key: Uint8Array.of(7) } as const;
    const requests = [{ id: 1, timeoutMs: 10_000, request }];
    call(hello('b')).session.onFrame({ kind: 'requests', requests });
    assert.equal(handled, 0);
    const refusal = { reason: 'duplicate-node', message: 'another process' } as const;
    dialerTo('c').answer({ kind: 'refusal', refusal });
    await time.advance(200);
    assert.deepEqual([handled, links.isConfirmed], [0, false]);
    assert.deepEqual(links.peerRefusals(), [refusal]);
    assert.deepEqual(links.warnings(), ['another process']);
    welcome('c');
    assert.deepEqual([handled, links.isConfirmed], [1, true]);
  });

  it('starts although the address of one peer leads to itself', () => {
    void links.start();
    welcome('b');
    const refusal = { reason: 'duplicate-node', addressFault: 'wrong-node', message: '' } as const;
    dialerTo('c').answer({ kind: 'refusal', refusal });
    assert.deepEqual([links.peerRefusals(), links.isConfirmed], [[], true]);
  });

  it('does not call a peer a clone if its address leads to a node of another name', async () => {
    void links.start();
    const [greeting] = dialerTo('b').stream.channel.sent;
    assert.ok(greeting?.kind === 'hello');
    call(hello('c')).session.onFrame({ kind: 'confirm', stream: greeting.stream });
    assert.match(links.linkTo('b')?.problem ?? '', /address of b identifies itself as c/);
    const [frame] = call(hello('b'), false).channel.sent;
    assert.equal(frame?.kind === 'refusal' && frame.refusal.addressFault, 'no-callback');
  });

  it('adds a mark for each clone that a peer asks about, once it cannot be the clone', () => {
    void links.start();
    const { session } = call(hello('b'));
    session.onFrame({ kind: 'confirm', stream: 76n });
    assert.ok(!own.origin.marks.includes(76n));
    for (const node of ['b', 'c']) welcome(node);
    for (const stream of [77n, 78n]) session.onFrame({ kind: 'confirm', stream });
    assert.deepEqual(own.origin.marks.slice(-2), [77n, 78n]);
  });

  it('reports a data refusal even if other peers accept it', async () => {
    const heard: string[] = [];
    links.onDataRefused(({ message }) => heard.push(message));
    void links.start();
    welcome('c');
    const refuse = (reason: 'ring' | 'data') =>
      dialerTo('b').answer({ kind: 'refusal', refusal: { reason, message: reason } });
    refuse('ring');
    assert.deepEqual(heard, []);
    await time.advance(200);
    refuse('data');
    assert.deepEqual(heard, ['data']);
  });

  it('does not report itself as refused when the peer lost its data', () => {
    known.set('b', { id: '1-b', replaced: [], mark: 0n });
    const heard: string[] = [];
    links.onDataRefused(({ message }) => heard.push(message));
    void links.start();
    dialerTo('b').answer(welcomeOf({ ...hello('b'), data: dataOf('2-b') }));
    assert.equal(links.isLive('b'), false);
    assert.deepEqual(links.peerRefusals(), []);
    assert.deepEqual(heard, []);
  });

  it('closes all streams and rejects new ones after stop', () => {
    void links.start();
    const before = call(hello('b'));
    links.stop();
    assert.equal(before.channel.isClosed, true);
    assert.equal(dialerTo('b').stream.channel.isClosed, true);
    assert.equal(call(hello('c')).channel.isClosed, true);
  });

  it('reports the replica status from the latest hello or pong', () => {
    void links.start();
    const rebuilding = { servesReads: false, takesWrites: true };
    dialerTo('b').answer(welcomeOf({ ...hello('b'), status: rebuilding }));
    assert.deepEqual(links.replicaStatusOf('b'), rebuilding);
    dialerTo('b').pong();
    assert.deepEqual(links.replicaStatusOf('b'), healthyStatus);
    assert.deepEqual(links.replicaStatusOf('a'), healthyStatus);
    assert.deepEqual(links.replicaStatusOf('c'), { servesReads: false, takesWrites: false });
  });

  it('sends a refusal to a node whose data ID has changed', () => {
    void links.start();
    known.set('b', { id: '1-b', replaced: [], mark: 0n });
    const caller = call({ ...hello('b'), data: dataOf('2-b') });
    const [refusal] = caller.channel.take('refusal');
    assert.equal(refusal?.refusal.reason, 'data');
    assert.doesNotMatch(refusal.refusal.message, /[12]-b/, 'no id that a forger could use');
    assert.equal(known.get('b')?.id, '1-b');
  });

  it('lets a removed node rejoin with new data', async () => {
    void links.start();
    known.set('b', { id: '1-b', replaced: [], mark: 0n });
    const withoutB = nextEpoch(ring, { owners: evenOwners(['a', 'c']) });
    await keeper.adopt(withoutB);
    assert.equal(links.linkTo('b'), undefined);
    await keeper.adopt(nextEpoch(withoutB, { owners: ring.owners }));
    const back = { ...hello('b'), epoch: 3, data: dataOf('2-b') };
    assert.deepEqual(call(back).answers(), ['welcome']);
  });

  const leavesFormerProcess = (newHost: string) => async () => {
    void links.start();
    const at = (host: string) => ({ addresses: [{ name: 'b', host, port: 1 }] });
    const { owners, places } = ringOf('a', 'c');
    const tokenless = nextEpoch(ring, { owners, places, ...at('old') });
    await keeper.adopt(tokenless);
    const former = { ...hello('b'), epoch: 2, data: dataOf('1-b', { marks: [1n << 40n] }) };
    dialerTo('b').answer(welcomeOf(former));
    const inbound = call(former);
    assert.deepEqual([links.isLive('b'), inbound.channel.isClosed], [true, false]);
    await keeper.adopt(nextEpoch(nextEpoch(tokenless, {}), at(newHost)));
    assert.deepEqual([links.isLive('b'), inbound.channel.isClosed], [false, true]);
    // With the new ring, the former process would no longer be postponed as outdated.
    assert.deepEqual(
      [dialerTo('b').stream.channel.take('ring'), inbound.channel.take('ring')],
      [[], []],
    );
    const current = { ...hello('b', 2n), epoch: 4, data: dataOf('2-b', { marks: [1n << 40n] }) };
    assert.deepEqual(call(current).answers(), ['welcome']);
    dialerTo('b').answer(welcomeOf(current));
    assert.deepEqual(call(former, false).answers(), ['data']);
  };
  it('leaves the former process of a peer that rejoined elsewhere', leavesFormerProcess('new'));
  it('leaves that process also if the address is unchanged', leavesFormerProcess('old'));

  it('sends former data IDs to a rebuilding peer and stores those it receives', () => {
    void links.start();
    known.set('b', { id: '1-b', replaced: ['0-b'], mark: 0n });
    const rebuilding = { ...hello('b'), data: dataOf('2-b', { isRebuilding: true }) };
    const [answer] = call(rebuilding).channel.take('welcome');
    assert.deepEqual(answer?.replaced, ['0-b', '1-b']);
    own.origin = dataOf('2-a', { isRebuilding: true });
    dialerTo('c').answer({ kind: 'welcome', hello: hello('c'), replaced: ['1-a'] });
    assert.deepEqual(own.origin.replaced, ['1-a']);
  });

  it('stores marks from pongs and accepts an older hello from the same incarnation', () => {
    void links.start();
    const data = dataOf('1-b', { marks: [1n << 40n] });
    dialerTo('b').answer(welcomeOf({ ...hello('b'), data }));
    dialerTo('b').pong(0, 2n << 40n);
    assert.equal(known.get('b')?.mark, 2n << 40n);
    assert.deepEqual(call({ ...hello('b'), data }).answers(), ['welcome']);
    assert.deepEqual(call({ ...hello('b', 2n), data }).answers(), ['data'], 'an old copy');
  });

  it('accepts a peer that added a mark between its welcome and this node joining', async () => {
    own.clusterId = '';
    void links.start();
    dialerTo('b').answer(welcomeOf({ ...hello('b'), clusterId: '', data: dataOf('1-b') }));
    dialerTo('b').pong(0, 1n << 40n);
    welcome('c');
    await time.advance(1);
    dialerTo('b').answer(welcomeOf({ ...hello('b'), data: dataOf('1-b') }));
    await time.advance(1);
    assert.equal(links.isLive('b'), true);
  });

  it('serves no peer until it has a cluster ID, then all connected peers', async () => {
    own.clusterId = '';
    void links.start();
    const caller = call(hello('c'));
    const ask = { kind: 'requests', requests: [] } as const;
    assert.equal(caller.channel.take('welcome')[0]?.hello.clusterId, '');
    const stranger = call(hello('c'));
    stranger.session.onFrame(ask);
    assert.deepEqual(stranger.answers(), ['welcome', 'protocol']);
    const waiting = call(hello('c'));
    waiting.channel.take('welcome');
    welcome('b');
    await time.advance(1);
    assert.equal(own.clusterId, '', 'c may know an earlier directory');
    welcome('c');
    await time.advance(1);
    assert.equal(own.clusterId, 'cluster');
    assert.equal(links.isLive('b'), true);
    assert.equal(waiting.channel.take('welcome')[0]?.hello.clusterId, 'cluster');
    waiting.session.onFrame(ask);
    assert.equal(waiting.channel.isClosed, false);
  });
});
