/** Passes inputs through the typed client, HTTP, Connect, gRPC and Pipeline. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { fromJson, type JsonValue, toBinary } from '@bufbuild/protobuf';
import { Client, credentials } from '@grpc/grpc-js';
import { PipelineResponse } from '../../../generated/quorate/v1/key_value.ts';
import { envelope } from '../../../src/server/api/request/envelopes.ts';
import { contracts } from '../../../src/wire/schema/contract-registry.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import * as table from '../client/changing-calls.ts';
import type { Caller, Reply, Spellings } from './inputs.ts';
import { callRpc, type Fixture, timeoutMs } from './observed-node.ts';
import {
  clientCalls,
  rowOf,
  writingMethods,
  writingRoutes,
  writingRpcs,
} from './writing-operations.ts';

const replyOf = (call: Promise<unknown>): Promise<Reply> =>
  call.then(
    () => ({}),
    (error) => ({ error: String(error) }),
  );

export function clientCallers(): Caller[] {
  return [...new Set([...writingMethods, ...Object.keys(clientCalls)])].map((name) => ({
    title: `${name} in the typed client`,
    prepare: (fixture, input) => async () => {
      const call = rowOf(clientCalls, name)(fixture, input?.option ?? {});
      return replyOf(call);
    },
  }));
}

/** An input that HTTP does not define is sent as a parameter with the name of its flag. */
function httpOf(input: Spellings | undefined): Spellings['http'] {
  return input && (input.http ?? { query: Object.fromEntries([input.setting]) });
}

function urlOf({ address }: Fixture, path: string, http: Spellings['http']): string {
  const url = new URL(path, `http://${address}`);
  for (const [name, value] of Object.entries(http?.query ?? {})) url.searchParams.set(name, value);
  return url.href;
}

async function send(url: string, init: RequestInit, headers = {}): Promise<Reply> {
  const response = await fetch(url, { ...init, headers: { ...init.headers, ...headers } });
  const body = await response.text();
  // A Connect stream reports its error in the body, with status 200.
  if (body.includes('{"error":')) return { error: body };
  return response.ok || response.status === 412 ? {} : { error: body };
}

export function httpCallers(): Caller[] {
  return writingRoutes.flatMap((name) =>
    rowOf(table.routes, name).map(
      (requestOf, index): Caller => ({
        title: `${name} ${index + 1} over HTTP`,
        prepare: (fixture, input) => () => {
          const [path, init] = requestOf(fixture);
          const method = name.replace(/ .*/, '');
          const http = httpOf(input);
          return send(urlOf(fixture, path, http), { method, ...init }, http?.headers);
        },
      }),
    ),
  );
}

const rpcs: typeof table.rpcs = {
  ...table.rpcs,
  importEntries: [
    ...rowOf(table.rpcs, 'importEntries'),
    ({ key, version }) => ({ entries: [{ textKey: `${key}/c`, value: 'restored', version }] }),
  ],
};

function messageType(name: string) {
  return contracts().registry.getMessage(`quorate.v1.${name}`) ?? assert.fail(`no message ${name}`);
}

async function callInPipeline({ address }: Fixture, call: object): Promise<void> {
  const type = messageType('PipelineRequest');
  const request = fromJson(type, { calls: [{ id: 1, timeoutMs, ...call }] } as JsonValue);
  const client = new Client(address, credentials.createInsecure());
  const stream = client.makeBidiStreamRequest(
    methods.pipeline.path,
    (bytes: Uint8Array) => Buffer.from(bytes),
    (bytes) => PipelineResponse.decode(bytes),
  );
  stream.end(toBinary(type, request));
  const [response]: PipelineResponse[] = await once(stream, 'data').finally(() => client.close());
  const answer = response?.answers[0]?.answer;
  if (answer?.$case === 'error') throw new Error(answer.value.message);
}

function callersOfRpc(
  [name, { path, responseStream }]: (typeof writingRpcs)[number],
  requestOf: (fixture: Fixture) => object,
  title: string,
): Caller[] {
  const messageOf = (fixture: Fixture, input?: Spellings) => ({
    ...requestOf(fixture),
    ...input?.field,
  });
  const { field: fields } = messageType(`${path.replace(/.*\//, '')}Request`);
  // A binary message cannot carry a field that its type lacks.
  const lacksField = ({ field }: Spellings) => Object.keys(field).some((each) => !(each in fields));
  const overConnect = (fixture: Fixture, message: object, http?: Spellings['http']) => {
    const json = Buffer.from(JSON.stringify(message));
    const body = responseStream ? envelope(json) : json;
    const headers = { 'content-type': `application/${responseStream ? 'connect+json' : 'json'}` };
    return send(urlOf(fixture, path, http), { method: 'POST', headers, body }, http?.headers);
  };
  const callers: Caller[] = [
    {
      title: `${title} over gRPC`,
      isExempt: lacksField,
      prepare: (fixture, input) => () =>
        replyOf(callRpc(fixture.address, path, messageOf(fixture, input))),
    },
    {
      title: `${title} over Connect, in the message`,
      prepare: (fixture, input) => () => overConnect(fixture, messageOf(fixture, input)),
    },
    {
      title: `${title} over Connect, in the URL or a header`,
      prepare: (fixture, input) => () => overConnect(fixture, requestOf(fixture), httpOf(input)),
    },
  ];
  if (name in messageType('PipelineCall').field) {
    callers.push({
      title: `${title} in a Pipeline`,
      isExempt: lacksField,
      prepare: (fixture, input) => () =>
        replyOf(callInPipeline(fixture, { [name]: messageOf(fixture, input) })),
    });
  }
  return callers;
}

export function rpcCallers(): Caller[] {
  return writingRpcs.flatMap((rpc) =>
    rowOf(rpcs, rpc[0]).flatMap((row, index) => callersOfRpc(rpc, row, `${rpc[0]} ${index + 1}`)),
  );
}
