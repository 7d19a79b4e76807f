/** Tests a pipeline session with a fake stream and coordinator. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { serialize } from 'node:v8';
import { Status } from '../../../../../generated/google/rpc/status.ts';
import {
  ListRequest,
  type PipelineAnswer,
  PipelineRequest,
  PipelineResponse,
} from '../../../../../generated/quorate/v1/key_value.ts';
import {
  pipelineBytesMax,
  pipelineCallsMax,
  responseQuotaBytesMax,
} from '../../../../../src/base/limits.ts';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import type { ReadRequest, ReadResult, WriteRequest } from '../../../../../src/model/request.ts';
import { silentLogger } from '../../../../../src/runtime/logger.ts';
import { PipelineSession } from '../../../../../src/server/api/grpc/pipeline-session.ts';
import { Delivery, ResponseQuota } from '../../../../../src/server/api/request/response-quota.ts';
import { keyHandlers } from '../../../../../src/server/handlers/key-handlers.ts';
import {
  encodeResponses,
  estimateResponseBytes,
  responseOf,
} from '../../../../../src/wire/codecs/pipeline-response-codec.ts';
import { errorFromStatus } from '../../../../../src/wire/error-status.ts';
import { keeperOf, ringOf } from '../../../../support/cluster/node-context.ts';
import { fakeConnection } from '../../../../support/network/fake-connection.ts';
import {
  SimulatedHost,
  SimulatedTime,
  settlePromises,
} from '../../../../support/simulated-time.ts';

type Call = PipelineRequest['calls'][number];

const client = { connection: fakeConnection() };
const version = { clock: 1n << 16n, node: 'a' };
const absent: ReadResult = { record: undefined, expireTimeMs: undefined, explanation: undefined };

const get = (id: number, key = '7', timeoutMs = 0): Call => ({
  id,
  timeoutMs,
  request: {
    $case: 'get',
    value: { keyForm: { $case: 'textKey', value: key }, consistency: 0, explain: false },
  },
});

const put = (id: number, value: string): Call => ({
  id,
  timeoutMs: 0,
  request: {
    $case: 'put',
    value: {
      keyForm: { $case: 'textKey', value: 'k' },
      valueForm: { $case: 'value', value },
      consistency: 1,
      ttl: undefined,
      explain: false,
      requestId: '',
      condition: undefined,
      attempt: '',
    },
  },
});

/** A pipeline whose calls the test completes manually. */
class ManualPipeline {
  readonly time = new SimulatedTime();
  readonly messages: PipelineAnswer[][] = [];
  readonly log: string[] = [];
  readonly reads: {
    request: ReadRequest;
    resolve: (r: ReadResult) => void;
    reject: (e: unknown) => void;
  }[] = [];
  readonly writes: { request: WriteRequest; resolve: () => void; reject: (e: unknown) => void }[] =
    [];
  isReading = true;
  /** Write callbacks to run when the client resumes reading. */
  readonly untaken: (() => void)[] = [];
  readonly responseQuota = new ResponseQuota(new SimulatedHost(this.time), {
    cutOff: () => undefined,
  });
  readonly session: PipelineSession;

  constructor() {
    const coordinator = {
      get: (request: ReadRequest) =>
        new Promise<ReadResult>((resolve, reject) => {
          this.reads.push({ request, resolve, reject });
          request.onCancel?.(() => reject(new QuorateError('CANCELLED')));
        }),
      write: (request: WriteRequest) =>
        new Promise<{ version: typeof version; explanation: undefined }>((resolve, reject) => {
          const done = () => resolve({ version, explanation: undefined });
          this.writes.push({ request, resolve: done, reject });
        }),
      writeIf: () => Promise.reject(new Error('no write here has a condition')),
      expire: () => Promise.reject(new Error('no key here has a TTL')),
      transact: () => Promise.reject(new Error('a pipeline has no transactions')),
    };
    this.session = new PipelineSession(
      {
        clock: new SimulatedHost(this.time),
        handlers: {
          ...keyHandlers(coordinator, keeperOf(ringOf('a'))),
          async *list() {
            await new Promise(() => undefined);
            yield* [];
          },
        },
        logger: silentLogger,
        responseQuota: this.responseQuota,
      },
      client,
      {
        write: (message, onTaken) => {
          this.messages.push(PipelineResponse.decode(message).answers);
          if (this.isReading) queueMicrotask(onTaken);
          else this.untaken.push(onTaken);
        },
        pause: () => this.log.push('pause'),
        resume: () => this.log.push('resume'),
        end: () => this.log.push('end'),
        fail: (error) => this.log.push(`fail ${error.code}`),
      },
    );
  }

  send(...calls: readonly Call[]): void {
    this.session.onMessage(Buffer.from(PipelineRequest.encode({ calls: [...calls] }).finish()));
  }

  /** The ids of each message so far. */
  get ids(): readonly (readonly number[])[] {
    return this.messages.map((answers) => answers.map(({ id }) => id));
  }

  error(id: number): QuorateError {
    const answer = this.messages
      .flat()
      .find((each) => each.id === id && each.answer?.$case === 'error');
    assert.ok(answer?.answer?.$case === 'error', `call ${id} has failed`);
    return errorFromStatus(Status.encode(answer.answer.value).finish(), true);
  }
}

it('queues the response of an applied write without the written value', () => {
  const value = { kind: 'json', bytes: Buffer.alloc(1024 * 1024, '1'), expireTimeMs: 7 } as const;
  const result = { isApplied: true, record: { version, value }, explanation: undefined } as const;
  for (const kind of ['put', 'expire'] as const) {
    const queued = responseOf(1, kind, result);
    assert.ok(serialize(queued).length < 1_024 && estimateResponseBytes(queued) < 1_024);
    assert.deepEqual(encodeResponses([queued]), encodeResponses([{ id: 1, kind, result }]));
  }
});

describe('a pipeline', () => {
  it('releases the large values that it has read once it is closed', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1));
    pipeline.reads[0]?.request.onLargeValue?.(1_000_000);
    pipeline.session.onClosed();
    await pipeline.time.advance(1);
    assert.equal(pipeline.responseQuota.bytes, 0);
  });

  it('charges a large value to the quota from its read until its response or error is sent', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1), get(2));
    for (const { request } of pipeline.reads) request.onLargeValue?.(1_000_000);
    assert.ok(pipeline.responseQuota.bytes >= 2_000_000);
    pipeline.reads[0]?.resolve(absent);
    pipeline.reads[1]?.reject(new QuorateError('READ_TIMEOUT'));
    await pipeline.time.advance(1);
    assert.deepEqual([pipeline.ids.flat(), pipeline.responseQuota.bytes], [[1, 2], 0]);
  });

  it('charges only the first large value of a call', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1));
    const [read] = pipeline.reads;
    for (const bytes of [1_000_000, 500_000]) read?.request.onLargeValue?.(bytes);
    assert.equal(pipeline.responseQuota.bytes, 1_000_000);
    read?.resolve(absent);
    await pipeline.time.advance(1);
    assert.equal(pipeline.responseQuota.bytes, 0);
  });

  it('responds in completion order, batching each event-loop turn', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1), put(2, 'x'), get(3));
    pipeline.writes[0]?.resolve();
    pipeline.reads[1]?.resolve(absent);
    await pipeline.time.advance(0);
    assert.deepEqual(pipeline.ids, [[2, 3]]);
    pipeline.reads[0]?.resolve(absent);
    await pipeline.time.advance(0);
    assert.deepEqual(pipeline.ids, [[2, 3], [1]]);
    assert.equal(pipeline.messages[0]?.[0]?.answer?.$case, 'put');
  });

  it('gives each call its own timeout, minus the response margin', () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1, '7', 0), get(2, '7', 1_000), get(3, '7', 4_000_000));
    const times = pipeline.reads.map(({ request }) => request.timeoutMs);
    assert.deepEqual(times, [1_950, 950, 30_000]);
  });

  it('fails an invalid call individually, like a unary call', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1), get(2, ''), { id: 3, timeoutMs: 0, request: undefined });
    pipeline.reads[0]?.resolve(absent);
    await pipeline.time.advance(0);
    assert.deepEqual(pipeline.ids, [[2, 3, 1]]);
    const { code, details } = pipeline.error(2);
    assert.deepEqual([code, details['field']], ['INVALID_KEY', 'text_key']);
    assert.equal(pipeline.error(3).details['field'], 'request');
  });

  it('rejects a duplicate id only while the first call is open', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1), get(1));
    await pipeline.time.advance(0);
    assert.equal(pipeline.error(1).details['field'], 'id');
    assert.equal(pipeline.reads.length, 1);
    pipeline.reads[0]?.resolve(absent);
    await settlePromises();
    pipeline.send(get(1));
    assert.equal(pipeline.reads.length, 2);
    await pipeline.time.advance(0);
    assert.deepEqual(pipeline.ids, [[1], [1]]);
  });

  it('returns a coordinator error only to the affected call', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(put(1, 'x'), put(2, 'y'));
    const details = { required: 2, received: 1, mayHaveApplied: true };
    pipeline.writes[0]?.reject(new QuorateError('WRITE_TIMEOUT', details));
    pipeline.writes[1]?.resolve();
    await pipeline.time.advance(0);
    assert.deepEqual(pipeline.error(1).details, details);
    assert.deepEqual(pipeline.ids, [[1, 2]]);
  });

  it('ends after a half-close once all calls complete', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1));
    pipeline.session.onHalfClose();
    await pipeline.time.advance(10);
    assert.deepEqual(pipeline.log, []);
    pipeline.reads[0]?.resolve(absent);
    await pipeline.time.advance(0);
    assert.deepEqual([pipeline.ids, pipeline.log], [[[1]], ['end']]);
  });

  it('ends at once after a half-close when nothing is open', () => {
    const pipeline = new ManualPipeline();
    pipeline.session.onHalfClose();
    assert.deepEqual(pipeline.log, ['end']);
  });

  it('completes only accepted calls on shutdown', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(put(1, 'x'));
    pipeline.session.stop();
    pipeline.send(put(2, 'y'));
    assert.equal(pipeline.writes.length, 1);
    pipeline.writes[0]?.resolve();
    await pipeline.time.advance(0);
    assert.deepEqual([pipeline.ids, pipeline.log], [[[1]], ['end']]);
  });

  it('cancels reads but not writes when the client disconnects', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1), put(2, 'x'));
    const [read] = pipeline.reads;
    const [write] = pipeline.writes;
    assert.ok(read !== undefined && write !== undefined, 'both calls have started');
    const cancelled = { read: false, write: false };
    read.request.onCancel?.(() => {
      cancelled.read = true;
    });
    write.request.onCancel?.(() => {
      cancelled.write = true;
    });
    pipeline.session.onClosed();
    assert.deepEqual(cancelled, { read: true, write: false });
    // The write completes, and its response is discarded.
    write.resolve();
    await pipeline.time.advance(10);
    assert.deepEqual([pipeline.ids, pipeline.log], [[], []]);
  });

  it('fails on a malformed message', () => {
    const pipeline = new ManualPipeline();
    pipeline.session.onMessage(Buffer.of(10, 200));
    assert.deepEqual(pipeline.log, ['fail INVALID_ARGUMENT']);
  });

  it('stops reading at its limit of open calls', async () => {
    const pipeline = new ManualPipeline();
    pipeline.send(get(1));
    // Small responses lower the reservation per call.
    for (let id = 1; id < 200; id++) {
      pipeline.reads.at(-1)?.resolve(absent);
      await settlePromises();
      pipeline.send(get(id + 1));
    }
    const before = pipeline.reads.length;
    pipeline.send(...Array.from({ length: 3 * pipelineCallsMax }, (_, at) => get(1_000 + at)));
    const taken = pipeline.reads.length - before;
    assert.ok(taken > 0.9 * pipelineCallsMax && taken <= pipelineCallsMax, `took ${taken}`);
    assert.deepEqual(pipeline.log, ['pause']);
    for (const read of pipeline.reads) read.resolve(absent);
    await pipeline.time.advance(0);
    assert.ok(pipeline.reads.length > before + taken, 'room is used again');
    while (pipeline.log.length === 1) {
      for (const read of pipeline.reads) read.resolve(absent);
      await pipeline.time.advance(0);
    }
    assert.deepEqual(pipeline.log, ['pause', 'resume']);
  });

  it('bounds buffered responses for a client that does not read', async () => {
    const pipeline = new ManualPipeline();
    pipeline.isReading = false;
    const value = { kind: 'bytes', bytes: Buffer.alloc(1024 * 1024) } as const;
    const large = { ...absent, record: { version, value } };
    pipeline.send(...Array.from({ length: 1_000 }, (_, id) => get(id)));
    for (let round = 0, known = 0; round < 50; round++) {
      for (; known < pipeline.reads.length; known++) pipeline.reads[known]?.resolve(large);
      await pipeline.time.advance(0);
    }
    // The window admits this many calls before it knows their response size. Their responses overfill it.
    const firstCallsMax = 64;
    assert.ok(pipeline.reads.length <= firstCallsMax, `read ${pipeline.reads.length} MiB`);
    // The response size is now known, so only calls that fit are started.
    const before = pipeline.reads.length;
    pipeline.untaken.shift()?.();
    const responsesPerWindow = pipelineBytesMax / value.bytes.length;
    assert.ok(pipeline.reads.length - before <= responsesPerWindow + 1);
    assert.equal(pipeline.messages.length, 2, 'one message for each that was taken');
  });

  it('pauses while other clients exhaust the quota, then resumes', async () => {
    const pipeline = new ManualPipeline();
    const greedy = new Delivery(client);
    pipeline.responseQuota.add(greedy, responseQuotaBytesMax);
    pipeline.send(get(1));
    await pipeline.time.advance(1_000);
    assert.deepEqual([pipeline.reads.length, pipeline.log], [0, ['pause']]);
    pipeline.responseQuota.close(greedy);
    await pipeline.time.advance(1_000);
    assert.deepEqual([pipeline.reads.length, pipeline.log], [1, ['pause', 'resume']]);
  });

  it('releases its response quota however it ends', async () => {
    for (const end of ['taken', 'closed', 'stopped']) {
      const pipeline = new ManualPipeline();
      pipeline.isReading = end === 'taken';
      pipeline.send(get(1), get(2));
      for (const { resolve } of pipeline.reads) resolve(absent);
      await pipeline.time.advance(0);
      assert.equal(pipeline.responseQuota.bytes > 0, end !== 'taken', end);
      if (end === 'stopped') pipeline.session.stop();
      pipeline.session.onClosed();
      assert.equal(pipeline.responseQuota.bytes, 0, end);
    }
  });
});

it('a slow list delays the end of a pipeline after a half-close, but not at a stop', async () => {
  const pipeline = new ManualPipeline();
  pipeline.send({ id: 1, timeoutMs: 0, request: { $case: 'list', value: ListRequest.create() } });
  pipeline.session.onHalfClose();
  await pipeline.time.advance(100);
  assert.deepEqual(pipeline.log, []);
  pipeline.session.stop();
  await pipeline.time.advance(1);
  const answer = { $case: 'list', value: { entries: [], hasMore: true } };
  assert.deepEqual([pipeline.messages, pipeline.log], [[[{ id: 1, answer }]], ['end']]);
});
