/** Slow and stalled streams on real sockets and workers, with the node's timeouts in virtual time. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:http';
import { connect, constants } from 'node:http2';
import { finished } from 'node:stream/promises';
import { describe, it, type TestContext } from 'node:test';
import { Entry } from '../../../../generated/quorate/v1/cluster.ts';
import { ListRequest, WatchRequest } from '../../../../generated/quorate/v1/key_value.ts';
import { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { PackedRecord } from '../../../../src/model/packed-records.ts';
import type { Clock } from '../../../../src/runtime/clock.ts';
import { silentLogger as logger } from '../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../src/runtime/system-random.ts';
import { ApiServer } from '../../../../src/server/api/api-server.ts';
import type { Handlers } from '../../../../src/server/api/request/engine.ts';
import { envelope } from '../../../../src/server/api/request/envelopes.ts';
import { rangeHandlers } from '../../../../src/server/handlers/range-handlers.ts';
import { RecordScans, scansMax } from '../../../../src/server/handlers/record-scans.ts';
import { TrafficSampler } from '../../../../src/server/traffic/traffic-sampler.ts';
import { methods } from '../../../../src/wire/schema/methods.ts';
import { SingleReplicaEngine } from '../../../support/network/http-test-server.ts';
import { until } from '../../../support/processes.ts';
import { SimulatedTime, settlePromises } from '../../../support/simulated-time.ts';
import { numberKey, textRecord, versionAt } from '../../model/samples.ts';

/** Together, more than an HTTP/2 client buffers. */
const messages = 40;
const value = 'x'.repeat(512 * 1024);
/** This many stalled streams hold half of the smallest response quota. */
const stalledMax = 64;
const quotaBytes = 64 * 1024 * 1024;
const replyBytes = 1024 * 1024;

/** An engine whose streams each consist of `messages` large messages. */
class StreamingEngine extends SingleReplicaEngine {
  readonly #scans = new RecordScans();
  open = 0;
  sent = 0;
  watchMessages = messages;

  override get handlers(): Handlers {
    const keyed = { key: numberKey(1), record: textRecord(versionAt(1), value) };
    const part = { entries: [PackedRecord.of(keyed)], isKeysOnly: false };
    const changes = [{ ...keyed, expireTimeMs: undefined }];
    const events = { changes, position: Buffer.of(1), isCurrent: true, isRestart: false };
    const valueForm = { $case: 'value', value: value.slice(0, 256 * 1024) } as const;
    const page = (index: number) => ({
      entries: [Entry.fromPartial({ keyForm: { $case: 'textKey', value: `${index}` }, valueForm })],
    });
    return {
      ...super.handlers,
      list: () => this.stream(() => part),
      watch: () => this.stream(() => events, messages - this.watchMessages),
      exportEntries: ({ keyForm }) =>
        this.#scans.run(this.stream(page, Number(keyForm?.value ?? -1) + 1)),
    };
  }

  protected *stream<Response>(
    responseAt: (index: number) => Response,
    start = 0,
  ): Iterable<Response> {
    this.open++;
    try {
      for (let index = start; index < messages; index++, this.sent++) yield responseAt(index);
    } finally {
      this.open--;
    }
  }
}

/** The real list handler, over pages that each keep a far larger replica reply in memory. */
class PagingEngine extends StreamingEngine {
  pages = messages;

  override get handlers(): Handlers {
    const coordinator = { list: () => this.#pages() };
    const watches = { watch: () => assert.fail('not a list') };
    return { ...super.handlers, list: rangeHandlers({ coordinator, watches }).list };
  }

  async *#pages(): AsyncIterable<readonly PackedRecord[]> {
    const record = textRecord(versionAt(1), value.slice(0, 8 * 1024));
    const { memory, start, end } = PackedRecord.of({ key: numberKey(1), record });
    const reply = Buffer.concat([memory], replyBytes);
    yield* this.stream(() => [new PackedRecord(reply, 0, start, end)], messages - this.pages);
  }
}

async function setUp(context: TestContext, processes: number, engine = new StreamingEngine()) {
  const time = new SimulatedTime();
  const system = new SystemClock();
  const clock: Clock = {
    monotonicMs: () => time.nowMs,
    realtimeMs: () => system.realtimeMs(),
    schedule: (delayMs, callback) =>
      delayMs < 1_000
        ? system.schedule(delayMs, callback)
        : time.at(time.nowMs + delayMs, callback),
  };
  const components = { clock, transportClock: clock, logger, random: new SystemRandom(), engine };
  const server = new ApiServer(
    {
      ...components,
      traffic: new TrafficSampler(clock),
      joinError: () => undefined,
      memoryBytes: 1,
    },
    { hosts: [], tls: undefined, users: undefined, processes },
  );
  const address = `127.0.0.1:${await server.listen('127.0.0.1', 0)}`;
  const client = new NodeClient(address, { timeoutMs: 10_000 });
  const session = connect(`http://${address}`).on('error', ignore);
  context.after(async () => {
    // Destroying a session from within one of its events can crash Node.js.
    await settlePromises();
    client.close();
    session.destroy();
    server.kill();
  });
  /** Waits until every stream has filled its buffers, then lets time pass: an hour by default. */
  const stall = async (durationMs = 3_600_000) => {
    for (let quietCalls = 0; quietCalls < 30;) {
      const { sent } = engine;
      await client.get('key');
      quietCalls = sent === engine.sent ? quietCalls + 1 : 0;
    }
    time.skip(durationMs);
    await time.advance(0);
  };
  /** Opens streams that are never read. */
  const abandon = (
    count: number,
    { path }: { readonly path: string },
    type = 'application/grpc',
  ) => {
    const headers = { ':method': 'POST', ':path': path, 'content-type': type };
    const open = () => session.request(headers).on('error', ignore).end(envelope(Buffer.of()));
    return Promise.all(Array.from({ length: count }, () => once(open(), 'response')));
  };
  /** Starts a stream of each protocol without reading further. */
  const openAll = async () => {
    const http2 = session.request({ ':path': '/v1/watch' }).on('error', ignore);
    await once(http2, 'response');
    const [http1] = await once(get(`http://${address}/v1/watch`), 'response');
    const list = await begin(client.list(ListRequest.fromPartial({})));
    return { http1, http2, list, exported: await begin(client.exportEntries()) };
  };
  return { engine, client, session, stall, abandon, openAll };
}

/** Reads one message. @returns a function that reads the rest and counts them all. */
async function begin(stream: AsyncIterable<unknown>): Promise<() => Promise<number>> {
  const iterator = stream[Symbol.asyncIterator]();
  await iterator.next();
  return async () => {
    let count = 1;
    while (!(await iterator.next()).done) count++;
    return count;
  };
}

function ignore(): void {}

for (const processes of [0, 1]) {
  describe(`a node with ${processes} workers`, () => {
    it('completes streams whose consumers pause for an hour', async (context) => {
      const { engine, session, stall, openAll } = await setUp(context, processes);
      const { http1, http2, list, exported } = await openAll();
      await stall();
      assert.deepEqual([await list(), await exported()], [messages, messages]);
      await Promise.all([finished(http1.resume()), finished(http2.resume())]);
      assert.equal(engine.sent, 4 * messages);
      assert.equal(session.closed, false, 'a connection with an open stream is not idle');
    });

    it('ends only the longest-stalled streams when it needs their memory', async (context) => {
      const { engine, client, session, stall, abandon, openAll } = await setUp(context, processes);
      // Only TCP holds back HTTP/1.1, and Linux may buffer 36 MiB on each connection along the way.
      engine.watchMessages = 200;
      const { http1, http2, list, exported } = await openAll();
      await stall();
      engine.watchMessages = messages;
      // Buffers on the way through a worker can still grow, which counts as progress. These lists
      // give them time for that, so that the first streams are older than all later ones.
      await abandon(stalledMax / 2, methods.list);
      await stall();
      await abandon(stalledMax, methods.list);
      const keys = { $case: 'prefix', value: '' } as const;
      const watch = await begin(client.watch(WatchRequest.fromPartial({ keys })));
      await stall();
      await until('the handlers have ended', () => engine.open <= stalledMax);
      await stall();
      await assert.rejects(list(), { code: 'OVERLOADED' });
      await assert.rejects(finished(http1.resume()), { code: 'ECONNRESET' });
      assert.equal(http2.rstCode, constants.NGHTTP2_ENHANCE_YOUR_CALM);
      assert.equal(session.destroyed, false);
      assert.deepEqual([await watch(), await exported()], [messages, messages]);
    });

    for (const type of ['application/grpc', 'application/connect+proto']) {
      it(`keeps the pages of abandoned lists within the quota: ${type}`, async (context) => {
        const engine = new PagingEngine();
        const { client, stall, abandon } = await setUp(context, processes, engine);
        const heldBytes = () => engine.open * replyBytes;
        await abandon(100, methods.list, type);
        await stall(0);
        assert.ok(
          heldBytes() > quotaBytes / 2 && heldBytes() <= quotaBytes,
          `${engine.open} lists`,
        );
        await stall();
        await until('the oldest lists have ended', () => heldBytes() <= quotaBytes / 2);
        assert.ok(heldBytes() > quotaBytes / 4, `${engine.open} lists`);
        const list = await begin(client.list(ListRequest.fromPartial({})));
        assert.equal(await list(), messages);
      });
    }
  });
}

it('releases the page of a list whose end the client never reads', async (context) => {
  const engine = new PagingEngine();
  engine.pages = 1;
  const { session, abandon } = await setUp(context, 0, engine);
  await new Promise((resolve) => session.settings({ initialWindowSize: 0 }, resolve));
  for (let list = 0; list < 100; list++)
    await abandon(1, methods.list, 'application/connect+proto');
  await until('every list has sent its page', () => engine.sent === 100);
});

it('a stalled export gives its slot to a new one, and is told why', async (context) => {
  const { client, session, stall, abandon } = await setUp(context, 0);
  const headers = { ':method': 'POST', 'content-type': 'application/grpc' };
  const oldest = session.request({ ...headers, ':path': methods.exportEntries.path });
  await once(oldest.end(envelope(Buffer.of())), 'response');
  await abandon(scansMax - 1, methods.exportEntries);
  await assert.rejects(begin(client.exportEntries()), { code: 'OVERLOADED' });
  await stall();
  const exported = await begin(client.exportEntries());
  assert.equal(await exported(), messages);
  const [trailers] = await once(oldest.resume(), 'trailers');
  assert.match(decodeURI(trailers['grpc-message']), /not read for over 30 s/);
});
