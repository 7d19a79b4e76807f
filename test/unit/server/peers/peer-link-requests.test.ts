import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { linkBytesMax, linkRequestsMax } from '../../../../src/base/limits.ts';
import { type LogData, silentLogger } from '../../../../src/runtime/logger.ts';
import { PeerLink } from '../../../../src/server/peers/peer-link.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { contextOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';
import { FakeDialer, helloOf, quietLink, welcomeOf } from './fake-streams.ts';

const notSent: ReplicaReply = { outcome: 'refused', reason: 'not-sent' };
const broken: ReplicaReply = { outcome: 'unknown', reason: 'link-broken' };
const done: ReplicaReply = { outcome: 'ok', version: versionAt(1), record: undefined, clockMs: 0 };

function read(key: number): ReplicaRequest {
  return { operation: 'read-value', key: numberKey(key) };
}

function store(bytes: number): ReplicaRequest {
  const record = textRecord(versionAt(1), 'x'.repeat(bytes));
  return { operation: 'store', key: numberKey(0), record };
}

function accept(bytes: number): ReplicaRequest {
  const proposal = textRecord(versionAt(1), 'x'.repeat(bytes));
  return { operation: 'accept', key: numberKey(0), ballot: versionAt(1), proposal };
}

describe('PeerLink request handling', () => {
  let time: SimulatedTime;
  let dialer: FakeDialer;
  let link: PeerLink;
  let replies: ReplicaReply[];
  let warnings: (LogData | undefined)[];

  beforeEach(() => {
    time = new SimulatedTime();
    dialer = new FakeDialer(() => time.nowMs);
    replies = [];
    warnings = [];
    const logger = { ...silentLogger, warn: (_: string, data?: LogData) => warnings.push(data) };
    const clock = new SimulatedHost(time);
    link = new PeerLink({ ...contextOf(clock), logger }, quietLink(dialer));
    link.start();
  });

  const welcome = () => dialer.answer(welcomeOf(helloOf('b')));
  const send = (request: ReplicaRequest, timeoutMs = 1_000) =>
    link.send(request, time.nowMs + timeoutMs, (reply) => replies.push(reply));
  const turn = () => time.advance(0);
  const frames = () => dialer.stream.channel.take('requests');

  it('fails requests as not-sent until the link is up', async () => {
    send(read(1));
    assert.deepEqual(replies, [notSent]);
    welcome();
    await turn();
    assert.deepEqual(frames(), []);
  });

  it('batches requests with unique IDs and their remaining timeouts', async () => {
    welcome();
    send(read(1), 1_000);
    send(read(2), 30.9);
    assert.deepEqual(frames(), []);
    await turn();
    const [frame, ...others] = frames();
    assert.deepEqual(others, []);
    const sent = frame?.requests.map(({ timeoutMs, request }) => [timeoutMs, request]);
    assert.deepEqual(sent, [
      [1_000, read(1)],
      [30, read(2)],
    ]);
    assert.equal(new Set(frame?.requests.map(({ id }) => id)).size, 2);
    send(read(3));
    await turn();
    assert.equal(frames().length, 1);
  });

  it('coalesces queued clock queries under the latest deadline', async () => {
    welcome();
    const ask = (timeoutMs: number) => send({ operation: 'query-clock' }, timeoutMs);
    ask(100);
    send(read(1));
    ask(300);
    ask(200);
    await turn();
    const [frame] = frames();
    const sent = frame?.requests.map(({ timeoutMs, request }) => [timeoutMs, request.operation]);
    assert.deepEqual(sent, [
      [300, 'query-clock'],
      [1_000, 'read-value'],
    ]);
    ask(50);
    await turn();
    const [later] = frames();
    assert.equal(later?.requests.length, 1);
    const replyTo = (id: number | undefined) =>
      dialer.answer({ kind: 'replies', replies: [{ id: id ?? 0, reply: done }] });
    replyTo(frame?.requests[0]?.id);
    assert.deepEqual(replies, [done, done, done]);
    replyTo(later?.requests[0]?.id);
    assert.equal(replies.length, 4);
  });

  it('does not coalesce with an expired clock query', async () => {
    welcome();
    const { channel, handlers } = dialer.stream;
    channel.hasCapacity = false;
    send(read(1));
    await turn();
    // The queued query expires while the link is blocked. A query made at that moment is still
    // valid.
    const ask = (timeoutMs: number) => send({ operation: 'query-clock' }, timeoutMs);
    link.send(read(2), time.nowMs + 5, () => ask(1_000));
    ask(5);
    await time.advance(10);
    frames();
    channel.hasCapacity = true;
    handlers.onDrain();
    await turn();
    const asked = frames().flatMap(({ requests }) => requests.map(({ request }) => request));
    assert.deepEqual(asked, [{ operation: 'query-clock' }]);
    assert.deepEqual(replies, [notSent]);
  });

  it('fails coalesced clock queries on disconnect and starts afresh on the next stream', async () => {
    welcome();
    for (let count = 0; count < 2; count++) send({ operation: 'query-clock' });
    dialer.stream.handlers.onClosed('cut');
    assert.deepEqual(replies, [notSent, notSent]);
    await time.advance(1_000);
    welcome();
    send({ operation: 'query-clock' });
    await turn();
    assert.deepEqual(
      frames().flatMap(({ requests }) => requests.map(({ request }) => request.operation)),
      ['query-clock'],
    );
  });

  it('delivers each reply to its request once, in any order', async () => {
    welcome();
    const heard: string[] = [];
    const to = (name: string) => (reply: ReplicaReply) => heard.push(`${name} ${reply.outcome}`);
    link.send(read(1), time.nowMs + 100, to('first'));
    link.send(read(2), time.nowMs + 100, to('second'));
    await turn();
    const ids = frames().flatMap(({ requests }) => requests.map(({ id }) => id));
    const [first = 0, second = 0] = ids;
    const answer = (id: number, reply: ReplicaReply) =>
      dialer.answer({ kind: 'replies', replies: [{ id, reply }] });
    answer(second, done);
    answer(first, notSent);
    answer(second, broken);
    answer(4_000_000, done);
    assert.deepEqual(heard, ['second ok', 'first refused']);
    assert.equal(link.openRequests, 0);
  });

  for (const requestOf of [store, accept]) {
    it(`splits a batch into frames of at most 1 MiB: ${requestOf.name}`, async () => {
      welcome();
      for (let index = 0; index < 5; index++) send(requestOf(400_000));
      await turn();
      assert.deepEqual(
        frames().map(({ requests }) => requests.length),
        [2, 2, 1],
      );
    });
  }

  it('fails sent requests as unknown and queued ones as not-sent on disconnect', async () => {
    welcome();
    send(read(1));
    await turn();
    send(read(2));
    dialer.stream.handlers.onClosed('connection reset');
    assert.deepEqual(replies, [broken, notSent]);
    assert.equal(link.openRequests, 0);
  });

  it('never resends a request after reconnecting', async () => {
    welcome();
    send(read(1));
    await turn();
    send(read(2));
    dialer.stream.handlers.onClosed('connection reset');
    await time.advance(100);
    welcome();
    send(read(3));
    await turn();
    assert.equal(dialer.streams.length, 2);
    const sent = frames().flatMap(({ requests }) => requests.map(({ request }) => request));
    assert.deepEqual(sent, [read(3)]);
    assert.equal(replies.length, 2);
  });

  it('ignores replies from a previous stream', async () => {
    welcome();
    send(read(1));
    await turn();
    const [old] = dialer.streams;
    dialer.stream.handlers.onClosed('connection reset');
    await time.advance(100);
    welcome();
    send(read(2));
    await turn();
    const id = frames()[0]?.requests[0]?.id ?? 0;
    old?.handlers.onFrame({ kind: 'replies', replies: [{ id, reply: done }] });
    assert.deepEqual(replies, [broken]);
  });

  it('queues requests while the channel is full and resumes on drain', async () => {
    welcome();
    const { channel, handlers } = dialer.stream;
    channel.hasCapacity = false;
    for (let index = 0; index < 3; index++) send(store(600_000));
    await turn();
    assert.equal(frames().length, 1);
    send(read(1));
    await turn();
    assert.equal(frames().length, 0);
    channel.hasCapacity = true;
    handlers.onDrain();
    const sent = frames().flatMap(({ requests }) => requests.map(({ request }) => request));
    assert.deepEqual(
      sent.map(({ operation }) => operation),
      ['store', 'store', 'read-value'],
    );
  });

  it('reports requests queued behind a full channel as not-sent', async () => {
    welcome();
    dialer.stream.channel.hasCapacity = false;
    send(store(600_000));
    send(store(600_000));
    await turn();
    dialer.stream.handlers.onClosed('connection reset');
    assert.deepEqual(replies, [broken, notSent]);
  });

  it(`limits open requests to ${linkRequestsMax}`, async () => {
    welcome();
    for (let index = 0; index < linkRequestsMax; index++) send(read(1));
    assert.equal(link.hasCapacity(1), false);
    assert.deepEqual(replies, []);
    send(read(2));
    assert.deepEqual(replies, [notSent]);
    await turn();
    const id = frames()[0]?.requests[0]?.id ?? 0;
    dialer.answer({ kind: 'replies', replies: [{ id, reply: done }] });
    assert.equal(link.hasCapacity(1), true);
  });

  it('limits open requests to 32 MiB', async () => {
    welcome();
    for (let sent = 0; sent < 31; sent++) send(store(1024 * 1024));
    assert.equal(link.hasCapacity(linkBytesMax), false);
    send(store(2 * 1024 * 1024));
    assert.deepEqual(replies, [notSent]);
    assert.equal(link.hasCapacity(900_000), true);
    await turn();
    const id = frames()[0]?.requests[0]?.id ?? 0;
    dialer.answer({ kind: 'replies', replies: [{ id, reply: done }] });
    assert.equal(link.hasCapacity(1_900_000), true);
    dialer.stream.handlers.onClosed('connection reset');
    await time.advance(100);
    welcome();
    assert.equal(link.hasCapacity(linkBytesMax), true);
  });

  it('fails an expired request as not-sent', async () => {
    welcome();
    send(read(1), 0);
    send(read(1), 0.9);
    await turn();
    assert.deepEqual(replies, [notSent, notSent]);
    assert.deepEqual(frames(), []);
  });

  it('times out a request within 500 ms of its deadline', async () => {
    welcome();
    send(read(1), 1_200);
    for (let passedMs = 0; passedMs < 1_000; passedMs += 250) {
      await time.advance(250);
      dialer.pong();
    }
    assert.deepEqual(replies, []);
    await time.advance(700);
    assert.deepEqual(replies, [{ outcome: 'unknown', reason: 'timed-out' }]);
  });

  it('completes each request exactly once on stop', async () => {
    welcome();
    send(read(1));
    await turn();
    link.stop();
    send(read(2));
    assert.deepEqual(replies, [broken, notSent]);
  });

  it('does not lose a request submitted while expired ones are being failed', async () => {
    welcome();
    const clock = time.nowMs;
    link.send(read(1), clock + 0.5, () => link.send(read(2), clock + 1_000, () => undefined));
    send(read(3));
    await turn();
    await turn();
    const keys = frames().flatMap(({ requests }) =>
      requests.map(({ request }) => 'key' in request && request.key[0]),
    );
    assert.deepEqual(keys, [3, 2]);
  });

  it('logs malformed replies once a minute', async () => {
    welcome();
    const failed: ReplicaReply = { outcome: 'unknown', reason: 'failed' };
    for (const key of [1, 2]) {
      send(read(key));
      await turn();
      const id = frames()[0]?.requests[0]?.id ?? 0;
      dialer.answer({ kind: 'replies', replies: [{ id, reply: failed, problem: 'cut off' }] });
    }
    assert.deepEqual(replies, [failed, failed]);
    assert.deepEqual(warnings, [{ peer: 'b', reason: 'cut off' }]);
  });
});
