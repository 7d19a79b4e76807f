import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import type { LinkRequest, ResponseFrame } from '../../../../src/server/peers/codecs/frames.ts';
import { PeerSession, type PeerSessionOptions } from '../../../../src/server/peers/peer-session.ts';
import type {
  ReplicaReply,
  ReplicaRequest,
} from '../../../../src/server/protocol/replica-messages.ts';
import { keeperOf, ringOf } from '../../../support/cluster/node-context.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';
import { FakeChannel, healthyStatus, helloOf, sampleStats, welcomeOf } from './fake-streams.ts';

const done: ReplicaReply = { outcome: 'ok', version: versionAt(1), record: undefined, clockMs: 0 };

function reading(id: number, timeoutMs = 1_000): LinkRequest {
  return { id, timeoutMs, request: { operation: 'read-value', key: numberKey(id) } };
}

const options = {
  ring: keeperOf(ringOf('a', 'b')),
  isOwnStream: (node: string, stream: bigint) => node === 'a' && stream === 8n,
  maySendRing: () => true,
  mark: () => 4n,
  heartbeatStats: () => sampleStats,
};

describe('PeerSession', () => {
  let time: SimulatedTime;
  let clock: SimulatedHost;
  let channel: FakeChannel<ResponseFrame>;
  let session: PeerSession;
  let batches: (readonly ReplicaRequest[])[];
  let respond: (index: number, reply: ReplicaReply) => void;
  let onHello: PeerSessionOptions['onHello'];
  let ended: number;
  let held: Promise<void> | undefined;

  beforeEach(() => {
    time = new SimulatedTime();
    clock = new SimulatedHost(time);
    channel = new FakeChannel();
    batches = [];
    ended = 0;
    onHello = (_hello, _stream, greeted) => greeted.welcome(helloOf('b'), []);
    const service = {
      status: healthyStatus,
      get held() {
        return held;
      },
      handle: (requests: readonly ReplicaRequest[], onReply: typeof respond) => {
        batches.push(requests);
        respond = onReply;
      },
    };
    session = new PeerSession(
      clock,
      {
        ...options,
        service,
        onHello: (...heard) => onHello(...heard),
        onEnded: () => {
          ended++;
        },
      },
      channel,
    );
  });

  const greet = () => session.onFrame({ kind: 'hello', hello: helloOf('a'), stream: 1n });
  const ask = (...requests: LinkRequest[]) => session.onFrame({ kind: 'requests', requests });
  const turn = () => time.advance(0);

  it('postpones reads of values, but no other request, while the replica holds back its replies', async () => {
    greet();
    held = time.sleep(10).then(() => {
      held = undefined;
    });
    ask(reading(1), { id: 2, timeoutMs: 1_000, request: { operation: 'query-clock' } });
    const operations = () => batches.flat().map(({ operation }) => operation);
    assert.deepEqual(operations(), ['query-clock']);
    await time.advance(20);
    assert.deepEqual(operations(), ['query-clock', 'read-value']);
  });

  it('responds to a hello with a welcome and records the peer', () => {
    assert.equal(session.peer, undefined);
    greet();
    assert.deepEqual(channel.sent, [welcomeOf(helloOf('b'))]);
    assert.deepEqual(session.peer, helloOf('a'));
  });

  it('sends a refusal and closes when the hello is rejected', () => {
    const refusal = { reason: 'ring', message: 'the rings differ' } as const;
    onHello = (_hello, _stream, greeted) => greeted.refuse(refusal);
    greet();
    assert.deepEqual(channel.sent, [{ kind: 'refusal', refusal }]);
    assert.equal(channel.isClosed, true);
    assert.equal(session.peer, undefined);
    assert.equal(ended, 1);
  });

  for (const frame of [
    { kind: 'requests', requests: [reading(1)] },
    { kind: 'ping', id: 1 },
  ] as const) {
    it(`refuses ${frame.kind} before a hello without calling the replica`, () => {
      session.onFrame(frame);
      assert.deepEqual(
        channel.sent.map((sent) => sent.kind === 'refusal' && sent.refusal.reason),
        ['protocol'],
      );
      assert.equal(channel.isClosed, true);
      assert.deepEqual(batches, []);
      greet();
      assert.equal(session.peer, undefined);
    });
  }

  it('refuses a second hello', () => {
    greet();
    greet();
    assert.equal(channel.take('refusal')[0]?.refusal.reason, 'protocol');
    assert.equal(channel.isClosed, true);
  });

  it('responds to a ping immediately with its clock', () => {
    greet();
    session.onFrame({ kind: 'ping', id: 9 });
    assert.deepEqual(channel.take('pong'), [
      {
        kind: 'pong',
        id: 9,
        clockMs: clock.realtimeMs(),
        status: healthyStatus,
        mark: 4n,
        heartbeatStats: sampleStats,
      },
    ]);
  });

  it('passes a batch of requests to the replica in one call', () => {
    greet();
    ask(reading(5), reading(6));
    assert.deepEqual(batches, [[reading(5).request, reading(6).request]]);
  });

  it('drops expired requests and replies to the others by ID', async () => {
    greet();
    ask(reading(5, 0), reading(6));
    assert.deepEqual(batches, [[reading(6).request]]);
    respond(0, done);
    await turn();
    assert.deepEqual(channel.take('replies')[0]?.replies, [{ id: 6, reply: done }]);
  });

  it('batches the replies of one event loop iteration', async () => {
    greet();
    ask(reading(5), reading(6));
    respond(1, done);
    respond(0, done);
    assert.deepEqual(channel.take('replies'), []);
    await turn();
    const replies = [
      { id: 6, reply: done },
      { id: 5, reply: done },
    ];
    assert.deepEqual(channel.take('replies'), [{ kind: 'replies', replies }]);
    ask(reading(7));
    respond(0, done);
    await turn();
    assert.equal(channel.take('replies').length, 1);
  });

  const long = textRecord(versionAt(1), 'x'.repeat(600_000));
  const key = new Uint8Array(1_024);
  const proposal = { ballot: versionAt(1), record: long };
  const prepared = { isPromised: true, hasFullValue: true, known: undefined } as const;
  const position = { runId: 1n, number: 9 };
  const keyed = Array.from({ length: 600 }, () => ({ key, version: versionAt(1) }));
  for (const reply of [
    { ...done, record: long },
    { outcome: 'prepared', ...prepared, version: versionAt(1), record: long, proposal: undefined },
    { outcome: 'prepared', ...prepared, version: undefined, record: undefined, proposal },
    { outcome: 'proposals', promised: 1n, proposals: [{ key, ...proposal }], next: undefined },
    { outcome: 'changes', changes: keyed, position, isComplete: true, hasMore: false },
    { outcome: 'listed', keys: keyed, corrupt: [], next: undefined },
  ] as const) {
    it(`splits replies into frames of at most 1 MiB: ${reply.outcome}`, async () => {
      greet();
      ask(reading(5), reading(6), reading(7));
      for (const index of [0, 1, 2]) respond(index, reply);
      await turn();
      assert.deepEqual(
        channel.take('replies').map(({ replies }) => replies.length),
        [1, 1, 1],
      );
    });
  }

  it('buffers replies while the channel is full and resumes on drain', async () => {
    greet();
    ask(reading(5), reading(6), reading(7));
    channel.hasCapacity = false;
    respond(0, done);
    await turn();
    respond(1, done);
    await turn();
    respond(2, done);
    assert.equal(channel.take('replies').length, 1);
    channel.hasCapacity = true;
    session.onDrain();
    const ids = channel.take('replies').flatMap(({ replies }) => replies.map(({ id }) => id));
    assert.deepEqual(ids, [6, 7]);
  });

  it('only confirms streams before the welcome, and serves requests once in a cluster', () => {
    onHello = () => undefined;
    greet();
    const confirm = (stream: bigint) => session.onFrame({ kind: 'confirm', stream });
    confirm(8n);
    confirm(9n);
    assert.deepEqual(channel.take('confirmed'), [
      { kind: 'confirmed', stream: 8n, isOwn: true },
      { kind: 'confirmed', stream: 9n, isOwn: false },
    ]);
    assert.equal(session.peer, undefined);
    session.welcome(helloOf('b', { clusterId: '' }), []);
    session.onFrame({ kind: 'ping', id: 1 });
    assert.equal(channel.take('pong').length, 1);
    session.welcome(helloOf('b'), []);
    ask(reading(5));
    assert.equal(batches.length, 1);
  });

  for (const clusterId of [undefined, '']) {
    const when = clusterId === undefined ? 'before the welcome' : 'while it is in no cluster';
    it(`refuses requests ${when} without calling the replica`, () => {
      onHello = (_hello, _stream, greeted) =>
        clusterId === undefined ? undefined : greeted.welcome(helloOf('b', { clusterId }), []);
      greet();
      ask(reading(5));
      assert.deepEqual(batches, []);
      assert.equal(channel.take('refusal')[0]?.refusal.reason, 'protocol');
      assert.equal(channel.isClosed, true);
    });
  }

  it('closes once and sends no replies afterwards', async () => {
    greet();
    ask(reading(5), reading(6));
    respond(0, done);
    session.onClosed();
    respond(1, done);
    await turn();
    session.onDrain();
    session.onFrame({ kind: 'ping', id: 1 });
    session.close();
    assert.deepEqual(channel.take('replies'), []);
    assert.deepEqual(channel.take('pong'), []);
    assert.equal(ended, 1);
  });

  it('pauses reads while a slow stream fills the reply buffer', async () => {
    const record = textRecord(versionAt(1), 'x'.repeat(1024 * 1024));
    const reply = { outcome: 'ok', version: versionAt(1), record, clockMs: 0 } as const;
    let valuesRead = 0;
    const service = {
      status: healthyStatus,
      handle: (requests: readonly ReplicaRequest[], answer: typeof respond) => {
        for (const index of requests.keys()) {
          valuesRead++;
          answer(index, reply);
        }
      },
    };
    session = new PeerSession(
      clock,
      { ...options, service, onHello, onEnded: () => undefined },
      channel,
    );
    greet();
    channel.hasCapacity = false;
    ask(...Array.from({ length: 100 }, (_, id) => reading(id, 60_000)));
    await turn();
    assert.ok(valuesRead >= 16 && valuesRead <= 33, `${valuesRead} values were read`);
    channel.hasCapacity = true;
    for (let round = 0; round < 10; round++) {
      session.onDrain();
      await turn();
    }
    assert.equal(valuesRead, 100, 'it goes on when the stream drains');
    const replies = channel.take('replies').flatMap((frame) => frame.replies);
    assert.equal(replies.length, 100);
  });

  it('skips expired reads and serves those queued behind them', async () => {
    const record = textRecord(versionAt(1), 'x'.repeat(1024 * 1024));
    const reply = { outcome: 'ok', version: versionAt(1), record, clockMs: 0 } as const;
    let valuesRead = 0;
    const service = {
      status: healthyStatus,
      handle: (requests: readonly ReplicaRequest[], answer: typeof respond) => {
        valuesRead += requests.length;
        for (const index of requests.keys()) answer(index, reply);
      },
    };
    session = new PeerSession(
      clock,
      { ...options, service, onHello, onEnded: () => undefined },
      channel,
    );
    greet();
    channel.hasCapacity = false;
    const filling = Array.from({ length: 40 }, (_, id) => reading(id, 60_000));
    const brief = Array.from({ length: 40 }, (_, at) => reading(100 + at, 50));
    const patient = Array.from({ length: 5 }, (_, at) => reading(200 + at, 60_000));
    ask(...filling, ...brief, ...patient);
    await time.advance(100);
    channel.hasCapacity = true;
    session.onDrain();
    await turn();
    assert.equal(valuesRead, filling.length + patient.length);
  });
});
