/** Sends identical bytes to the fast path, grpc-js and a worker, and compares the responses. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from 'node:http2';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { GetRequest, PutRequest } from '../../../../../generated/quorate/v1/key_value.ts';
import { requestBytesMax } from '../../../../../src/base/limits.ts';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { silentLogger } from '../../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import { ClientListener } from '../../../../../src/server/api/client-listener.ts';
import { GrpcServer } from '../../../../../src/server/api/grpc/grpc-server.ts';
import { ClientPacer } from '../../../../../src/server/api/request/client-pacer.ts';
import { envelope } from '../../../../../src/server/api/request/envelopes.ts';
import { ResponseQuota } from '../../../../../src/server/api/request/response-quota.ts';
import { WorkerPool } from '../../../../../src/server/api/workers/worker-pool.ts';
import { SingleReplicaEngine } from '../../../../support/network/http-test-server.ts';
import { until } from '../../../../support/processes.ts';

const clock = new SystemClock();
const service = '/quorate.v1.KeyValueService';

const keyForm = { $case: 'textKey', value: 'a' } as const;
const putOf = (text: string) => {
  const request = { keyForm, valueForm: { $case: 'value', value: text } } as const;
  return PutRequest.encode(PutRequest.fromPartial(request)).finish();
};
const put = putOf('hello');
const get = envelope(GetRequest.encode(GetRequest.fromPartial({ keyForm })).finish());

/** The request chunks and the expected status of each case. */
interface Sent {
  readonly path?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly pieces: readonly Uint8Array[];
  readonly status: string;
}

const calls: Readonly<Record<string, Sent>> = {
  'a put': { path: `${service}/Put`, pieces: [envelope(put)], status: '0' },
  'a get': { pieces: [get], status: '0' },
  'a get with a deadline': { headers: { 'grpc-timeout': '5S' }, pieces: [get], status: '0' },
  'bytes that are no request': { pieces: [envelope(Buffer.from([0xff]))], status: '3' },
  'an error with signs of all kinds': { pieces: [get], status: '14' },
  'no time': { headers: { 'grpc-timeout': '1n' }, pieces: [get], status: '4' },
  'a timeout that is none': { headers: { 'grpc-timeout': 'soon' }, pieces: [get], status: '13' },
  'a timeout of nine digits': {
    headers: { 'grpc-timeout': '100000000u' },
    pieces: [get],
    status: '0',
  },
  'a message in pieces': { pieces: [get.subarray(0, 7), get.subarray(7)], status: '0' },
  'a long message': {
    path: `${service}/Put`,
    pieces: [envelope(putOf('long '.repeat(50_000)))],
    status: '0',
  },
  'a get of that long value': { pieces: [get], status: '0' },
  'a message that is too long': {
    pieces: [envelope(Buffer.alloc(requestBytesMax + 1))],
    status: '8',
  },
  'two messages in one piece': { pieces: [Buffer.concat([get, get])], status: '12' },
  'two messages': { pieces: [get, get], status: '12' },
  'no message': { pieces: [Buffer.alloc(0)], status: '12' },
  'a compressed message': {
    path: `${service}/Put`,
    headers: { 'grpc-encoding': 'gzip' },
    pieces: [envelope(gzipSync(put), 1)],
    status: '0',
  },
  'a message of an encoding that is not named': { pieces: [envelope(put, 1)], status: '0' },
  'a method that does not exist': { path: `${service}/Steal`, pieces: [get], status: '12' },
};

describe('a call on the unary fast path', () => {
  const engines = [new SingleReplicaEngine(), new SingleReplicaEngine(), new SingleReplicaEngine()];
  const responseQuota = new ResponseQuota(clock, { cutOff: () => undefined });
  const listeners: ClientListener[] = [];
  const sessions: ClientHttp2Session[] = [];
  let workers: WorkerPool | undefined;
  before(async () => {
    for (const [index, engine] of engines.entries()) {
      const components = {
        clock,
        transportClock: clock,
        logger: silentLogger,
        responseQuota,
        pacer: new ClientPacer(clock),
        engine,
      };
      const { server, direct } = new GrpcServer(components);
      const listener: ClientListener = new ClientListener({
        ...{ clock, server, logger: silentLogger, onRequest: () => undefined },
        ...(index === 0 && { direct }),
        ...(index === 2 && { passToWorker: (socket) => workers?.take(socket) ?? assert.fail() }),
      });
      if (index === 2) {
        const parts = { clock, logger: silentLogger, random: new SystemRandom(), tls: undefined };
        const onTunnel = listener.acceptTunnel.bind(listener);
        workers = new WorkerPool(
          { ...parts, methods: direct.methods, onTunnel, responseBytesMax: 1e8 },
          1,
        );
        await workers.start();
      }
      listeners.push(listener);
      sessions.push(connect(`http://127.0.0.1:${await listener.listen('127.0.0.1', 0, '')}`));
    }
  });
  after(() => {
    for (const session of sessions) session.destroy();
    for (const listener of listeners) listener.kill();
    workers?.kill();
  });

  const open = (session: ClientHttp2Session | undefined, { path, headers }: Partial<Sent>) =>
    session?.request({
      ':method': 'POST',
      ':path': path ?? `${service}/Get`,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...headers,
    }) ?? assert.fail();

  const answerTo = async (session: ClientHttp2Session, sent: Sent) => {
    const stream = open(session, sent);
    const seen = { headers: {}, trailers: {}, body: Buffer.alloc(0), rstCode: 0 };
    const closed = new Promise((resolve) => stream.on('close', resolve));
    stream.on('error', () => undefined);
    stream.on('response', ({ date: _, ...headers }) => Object.assign(seen, { headers }));
    stream.on('trailers', (trailers) => Object.assign(seen, { trailers }));
    stream.on('data', (chunk: Buffer) => {
      seen.body = Buffer.concat([seen.body, chunk]);
    });
    for (const [index, piece] of sent.pieces.entries()) {
      if (index > 0) await sleep(20);
      stream.write(piece);
    }
    stream.end();
    await closed;
    return { ...seen, rstCode: stream.rstCode };
  };

  for (const [name, sent] of Object.entries(calls)) {
    it(`gets the same response as from grpc-js: ${name}`, async () => {
      const slowly = () => sleep(100).then(() => Promise.reject(new Error('too late')));
      const errorMessage = 'down: 100 %, “naïve”\n';
      const fail = () =>
        Promise.reject(new QuorateError('NOT_ENOUGH_REPLICAS', { required: 2 }, errorMessage));
      const instead = { 'no time': slowly, 'an error with signs of all kinds': fail }[name];
      for (const engine of engines) engine.instead = instead;
      const answers = await Promise.all(sessions.map((session) => answerTo(session, sent)));
      const [direct, byLibrary, byWorker] = answers;
      const all = { ...direct?.headers, ...direct?.trailers } as Record<string, string>;
      assert.equal(all['grpc-status'], sent.status, all['grpc-message']);
      assert.deepEqual(direct, byLibrary);
      assert.deepEqual(byWorker, byLibrary);
    });
  }

  it('runs no handler and holds no quota if the deadline passes before the request ends', async () => {
    const split = [get.subarray(0, 7), get.subarray(7)];
    for (const [index, engine] of engines.entries()) {
      engine.instead = undefined;
      engine.asked.length = 0;
      for (const [early, late] of [
        [[get], []],
        [split, []],
        [[], split],
      ] as const) {
        const stream = open(sessions[index], { headers: { 'grpc-timeout': '60m' } });
        const expired = once(stream.resume(), 'response');
        for (const piece of early) await sleep(10, stream.write(piece));
        assert.equal((await expired)[0]['grpc-status'], '4');
        for (const piece of late) await sleep(10, stream.on('error', () => undefined).write(piece));
        stream.end();
      }
      await answerTo(sessions[index] ?? assert.fail(), { pieces: split, status: '0' });
      assert.equal(engine.asked.length, 1);
    }
    await until('the quota is released', () => responseQuota.bytes === 0);
  });

  it('notifies its handler when the client disconnects', async () => {
    for (const [index, engine] of engines.entries()) {
      let isGone = false;
      engine.instead = ({ onCancel }) => {
        onCancel?.(() => {
          isGone = true;
        });
        return new Promise(() => undefined);
      };
      engine.asked.length = 0;
      const stream = open(sessions[index], {}).on('error', () => undefined);
      stream.end(get);
      await until('the handler has it', () => engine.asked.length === 1);
      assert.equal(isGone, false);
      stream.close(8);
      await until('the handler knows', () => isGone);
    }
  });
});
