/** Probes of the limits on single requests, connections and the queues of a node. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { Status } from '../../../generated/google/rpc/status.ts';
import {
  GetRequest,
  PipelineRequest,
  PipelineResponse,
  PutRequest,
} from '../../../generated/quorate/v1/key_value.ts';
import * as limits from '../../../src/base/limits.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { messagesIn } from '../../../src/server/api/request/envelopes.ts';
import { errorFromWire } from '../../../src/wire/error-status.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import {
  flood,
  grpc,
  http,
  largeValue,
  nodeClient,
  openSession,
  type RawRequest,
  send,
  stall,
  stallMs,
} from './clients.ts';
import { keyAt, smallValue, times } from './dataset.ts';
import type { Probe, ProbeScope } from './probe.ts';

const { keyBytesMax, pipelineCallsMax, requestsInFlightMax, valueBytesMax } = limits;
const largeBody = Buffer.from(largeValue.text);
const json = 'application/json';

function getOf(key: string): GetRequest {
  return { keyForm: { $case: 'textKey', value: key }, consistency: 0, explain: false };
}

function get(key: string): RawRequest {
  return grpc(methods.get, GetRequest, getOf(key));
}

function put(key: string, value: Buffer): RawRequest {
  const request = {
    ...getOf(key),
    ttl: undefined,
    requestId: '',
    attempt: '',
    condition: undefined,
  };
  return grpc(methods.put, PutRequest, { ...request, valueForm: { $case: 'rawValue', value } });
}

function putJson(value: Buffer): RawRequest {
  return http('/v1/keys/json', 'PUT', value, json);
}

function pipeline(keyOf: (id: number) => string): RawRequest {
  const calls = times(pipelineCallsMax, (id) => {
    const request = { $case: 'get', value: getOf(keyOf(id)) } as const;
    return { id, timeoutMs: limits.timeoutMsMax, request };
  });
  return grpc(methods.pipeline, PipelineRequest, { calls });
}

function jsonArray(item: string, count: number): Buffer {
  return Buffer.from(`[${times(count, () => item).join()}]`);
}

/** The JSON value that takes the most heap when parsed: 1 MiB of empty objects. */
export const emptyObjects: Buffer = jsonArray('{}', Math.floor((valueBytesMax - 1) / 3));

/** Stores a JSON value, then reads it concurrently on each route that parses it. */
async function readJson(scope: ProbeScope, value: Buffer, count: number): Promise<void> {
  await send(await openSession(scope), putJson(value));
  const connectGet = http(methods.get.path, 'POST', Buffer.from('{"textKey":"json"}'), json);
  for (const request of [get('json'), connectGet, http('/get?key=json')]) {
    await flood(scope, count, () => request, value.length);
  }
}

async function readLarge(scope: ProbeScope, count: number): Promise<void> {
  await nodeClient(scope).put('large', largeValue);
  await flood(scope, count, () => get('large'), valueBytesMax);
}

async function leaveUnread(scope: ProbeScope, count: number, request: RawRequest): Promise<void> {
  await nodeClient(scope).put('large', largeValue);
  await stall(scope, count, () => request);
}

async function fillPipelines(scope: ProbeScope, count: number): Promise<void> {
  const session = await openSession(scope);
  const request = pipeline((id) => keyAt(id % scope.keys, scope.keys));
  await scope.attempt(count, async () => {
    const answers: PipelineResponse['answers'] = [];
    for await (const message of messagesIn([await send(session, request)], {}, Infinity)) {
      answers.push(...PipelineResponse.decode(message).answers);
    }
    assert.equal(answers.length, pipelineCallsMax);
    for (const { answer } of answers) {
      if (answer?.$case !== 'error') continue;
      const { code, message } = answer.value;
      throw errorFromWire(code, message, Status.encode(answer.value).finish(), false);
    }
  });
}

export const requestProbes: readonly Probe[] = [
  {
    name: 'largest-key-and-value',
    load: 'a 1,024-byte key with a 1 MiB value, over gRPC and HTTP',
    run: async (scope) => {
      const key = 'k'.repeat(keyBytesMax);
      for (const request of [put(key, largeBody), http(`/v1/keys/${key}`, 'PUT', largeBody)]) {
        await flood(scope, 1, () => request);
      }
      for (const request of [get(key), http(`/v1/keys/${key}`)]) {
        await flood(scope, 1, () => request, valueBytesMax);
      }
    },
  },
  {
    name: 'oversized-requests',
    load: 'a key, a value and JSON just over their limits',
    isOverLimit: true,
    run: async (scope) => {
      for (const request of [
        put('k'.repeat(keyBytesMax + 1), Buffer.alloc(1)),
        put('oversized', Buffer.alloc(valueBytesMax + 1)),
        http('/v1/keys/oversized', 'PUT', jsonArray('1', 376_000), json),
      ]) {
        assert.deepEqual(await flood(scope, 1, () => request), [], 'accepted an invalid request');
      }
    },
  },
  {
    name: 'empty-messages',
    load: '4 concurrent Connect requests that consist of 800,000 empty messages',
    isOverLimit: true,
    run: async (scope) => {
      const empty = http(methods.list.path, 'POST', Buffer.alloc(4e6), 'application/connect+proto');
      // A Connect stream reports its error in the body.
      const session = await openSession(scope);
      await scope.attempt(4, async () => {
        const body = await send(session, empty);
        assert.match(String(body), /invalid_argument/);
        throw QuorateError.invalid('body', String(body));
      });
    },
  },
  {
    name: 'json-numbers',
    load: '8 concurrent reads of 375,000 numbers, on three routes',
    run: (scope) => readJson(scope, jsonArray('1', 375_000), 8),
  },
  {
    name: 'json-objects',
    load: '8 concurrent reads of 1 MiB of empty objects, on three routes',
    run: (scope) => readJson(scope, emptyObjects, 8),
  },
  {
    name: 'json-many-reads',
    load: '63 concurrent gets of 1 MiB of empty objects',
    run: async (scope) => {
      await send(await openSession(scope), putJson(emptyObjects));
      await flood(scope, 63, () => get('json'), valueBytesMax);
    },
  },
  {
    name: 'json-many-writes',
    load: '31 concurrent puts of 1 MiB of empty objects',
    run: (scope) => flood(scope, 31, () => putJson(emptyObjects)),
  },
  {
    name: 'concurrent-requests',
    load: '8,192 gets, then 8,192 puts, 256 per connection',
    run: async (scope) => {
      const { keys } = scope;
      await flood(scope, requestsInFlightMax, (at) => get(keyAt((at * 7_919) % keys, keys)), 100);
      await flood(scope, requestsInFlightMax, (at) => put(`put:${at}`, Buffer.alloc(100)));
    },
  },
  {
    name: 'concurrent-creations',
    load: '8,192 conditional puts of different keys',
    run: (scope) =>
      flood(scope, requestsInFlightMax, (index) => {
        const { headers, body } = http(`/v1/keys/created:${index}`, 'PUT', Buffer.alloc(100));
        return { headers: { ...headers, 'if-none-match': '*' }, body };
      }),
  },
  {
    name: 'large-writes',
    load: '31 concurrent puts of 1 MiB, which fill the queue of each peer',
    run: (scope) => flood(scope, 31, (index) => put(`large:${index}`, largeBody)),
  },
  {
    name: 'large-writes-over',
    load: '128 concurrent puts of 1 MiB',
    isOverLimit: true,
    run: (scope) => flood(scope, 128, (index) => put(`large:${index}`, largeBody)),
  },
  {
    name: 'large-reads',
    load: '63 concurrent gets of 1 MiB',
    run: (scope) => readLarge(scope, 63),
  },
  {
    name: 'large-reads-over',
    load: '1,024 concurrent gets of 1 MiB',
    isOverLimit: true,
    run: (scope) => readLarge(scope, 1_024),
  },
  {
    name: 'partial-requests',
    load: '512 puts of 1 MiB without their last byte, over gRPC and HTTP',
    run: (scope) => {
      const [overGrpc, overHttp] = [
        put('part', largeBody),
        http('/v1/keys/part', 'PUT', largeBody),
      ];
      return stall(scope, 512, (index) => (index % 2 ? overGrpc : overHttp), { isPartial: true });
    },
  },
  {
    name: 'unread-responses',
    load: '1,024 gets of 1 MiB whose responses are not read',
    isOverLimit: true,
    run: (scope) => leaveUnread(scope, 1_024, get('large')),
  },
  {
    name: 'unread-pipelines',
    load: '64 pipelines of 4,096 gets of 1 MiB whose responses are not read',
    isOverLimit: true,
    run: (scope) =>
      leaveUnread(
        scope,
        64,
        pipeline(() => 'large'),
      ),
  },
  {
    name: 'unread-http1',
    load: '16 HTTP/1.1 connections that queue 200 gets of 1 MiB and read nothing',
    isOverLimit: true,
    run: async (scope) => {
      const client = nodeClient(scope);
      await client.put('large', largeValue);
      const { hostname, port, host } = new URL(`http://${client.target}`);
      for (const socket of times(16, () => connect(Number(port), hostname))) {
        scope.defer(() => socket.destroy());
        socket.on('error', () => undefined);
        socket.write(`GET /v1/keys/large HTTP/1.1\r\nHost: ${host}\r\n\r\n`.repeat(200));
      }
      await sleep(scope.clock, stallMs);
      await scope.attempt(1, () => client.put('bystander', smallValue));
    },
  },
  {
    name: 'conditional-queue',
    load: '1,024 concurrent creations of one key with 60 KB values',
    run: async (scope) => {
      const clients = times(4, () => nodeClient(scope));
      const value = { kind: 'bytes', bytes: Buffer.alloc(60_000) } as const;
      const outcomes = await scope.attempt(1_024, async (index) =>
        clients[index % 4]?.putIf('contended', value, undefined),
      );
      assert.equal(outcomes.filter((outcome) => outcome?.applied).length, 1);
    },
  },
  {
    name: 'pipelines',
    load: '2 pipelines of 4,096 gets',
    run: (scope) => fillPipelines(scope, 2),
  },
  {
    name: 'pipelines-over',
    load: '4 pipelines of 4,096 gets',
    isOverLimit: true,
    run: (scope) => fillPipelines(scope, 4),
  },
  {
    name: 'connections',
    load: '10,000 connections with one get each; needs `ulimit -n` above 10,100',
    run: async (scope) => {
      // Larger waves would overflow the listen backlog.
      for (let wave = 0; wave < 40; wave++) {
        await scope.attempt(250, async () => send(await openSession(scope), get('ready')));
      }
    },
  },
  {
    name: 'open-streams',
    load: '100 connections with 256 unfinished requests each',
    isOverLimit: true,
    run: (scope) => stall(scope, 25_600, () => get('ready'), { isPartial: true }),
  },
  {
    name: 'large-headers',
    load: '8,192 unfinished requests with 60 KB of headers',
    isOverLimit: true,
    run: (scope) => {
      const { headers, body } = get('ready');
      const request = { headers: { ...headers, padding: 'a'.repeat(60_000) }, body };
      return stall(scope, requestsInFlightMax, () => request, { isPartial: true });
    },
  },
];
