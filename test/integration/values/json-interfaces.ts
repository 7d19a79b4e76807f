/** Each way to write a JSON value and to read it, with JSON text on the test's side. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client, credentials } from '@grpc/grpc-js';
import {
  DeleteRequest,
  GetRequest,
  type GetResponse,
  KeyValueServiceService,
  ListRequest,
  PutRequest,
  WatchRequest,
} from '../../../generated/quorate/v1/key_value.ts';
import { stringifyExact } from '../../../src/base/exact-json.ts';
import { clientCommands } from '../../../src/cli/commands/client-commands.ts';
import { runWords } from '../../../src/cli/framework/command-line.ts';
import { commandLineSession } from '../../../src/cli/framework/session.ts';
import {
  type Codec,
  json,
  type QuorateClient,
  type StoredValue,
} from '../../../src/client/index.ts';
import { envelope } from '../../../src/server/api/request/envelopes.ts';

export interface Target {
  readonly address: string;
  readonly client: QuorateClient;
  readonly unaryClient: QuorateClient;
  readonly folder: string;
}

/** One value, as text and as the typed client holds it. */
export interface Sample {
  readonly text: string;
  readonly value: unknown;
}

type Writer = (key: string, sample: Sample) => Promise<unknown>;
/** Returns output that contains the value's JSON, in which each number is an array item. */
type Reader = (key: string) => Promise<string>;

const service = '/quorate.v1.KeyValueService';
const otherVersion = '0000000000000001-replica0';
const stored: Codec<StoredValue> = { encode: (value) => value, decode: (value) => value };

function toolsOf({ address }: Target) {
  const request = (method: string, path: string, body?: string | Buffer, type = 'json') =>
    fetch(`http://${address}${path}`, {
      method,
      body: body ?? null,
      headers: { 'content-type': `application/${type}` },
    });
  const http = async (...call: Parameters<typeof request>) => {
    const response = await request(...call);
    const text = await response.text();
    assert.ok(response.ok, text);
    return text;
  };
  const firstEvents = async (...call: Parameters<typeof request>) => {
    let events = '';
    for await (const chunk of (await request(...call)).body ?? []) {
      events += Buffer.from(chunk);
      if (events.includes('isCurrent')) break;
    }
    return events;
  };
  const cli = async (...args: string[]) => {
    let output = '';
    const print = (text: string | Uint8Array) => {
      output += `${Buffer.from(text)}\n`;
    };
    const list = async (lines: AsyncIterable<string> | Iterable<string>) => {
      for await (const line of lines) print(line);
      return true;
    };
    const session = { ...commandLineSession, print, printBytes: print, list, say: print };
    const words = [...args, '--server', address].map((text) => ({ text, isQuoted: false }));
    const init = { commands: clientCommands, hints: [], session, settings: {}, isConsole: false };
    assert.ok((await runWords(words, init)) <= 1, output);
    return output;
  };
  const grpc = async <Result>(use: (client: Client) => Promise<Result>) => {
    const client = new Client(address, credentials.createInsecure());
    return use(client).finally(() => client.close());
  };
  const unary = (name: 'get' | 'put' | 'delete', message: object) =>
    grpc((client) => {
      const { path, requestSerialize, responseDeserialize } = KeyValueServiceService[name];
      const call = promisify(client.makeUnaryRequest.bind(client) as (...all: unknown[]) => void);
      return Reflect.apply(call, undefined, [path, requestSerialize, responseDeserialize, message]);
    }) as Promise<GetResponse & { current: GetResponse }>;
  const stream = (name: 'list' | 'watch', message: object) =>
    grpc(async (client) => {
      const { path, requestSerialize, responseDeserialize } = KeyValueServiceService[name];
      const responses = client.makeServerStreamRequest(
        path,
        requestSerialize as never,
        responseDeserialize as never,
        message,
      );
      for await (const { entries, changes } of responses) {
        const [entry] = entries ?? changes;
        if (entry === undefined) continue;
        responses.on('error', () => undefined).cancel();
        return entry as GetResponse;
      }
      return assert.fail('no entry');
    });
  return { http, firstEvents, cli, unary, stream };
}

/** Writers that take JSON text. */
export function textWriters(target: Target): Record<string, Writer> {
  const { http, cli, unary } = toolsOf(target);
  const imported = (name: string, content: string) => {
    const file = join(target.folder, name);
    writeFileSync(file, content);
    return cli('import', file);
  };
  return {
    'PUT /v1/keys': (key, { text }) => http('PUT', `/v1/keys/${key}`, text),
    '/put': (key, { text }) => http('POST', '/put', `{"key":"${key}","value":${text}}`),
    'Put as JSON': (key, { text }) =>
      http('POST', `${service}/Put`, `{"textKey":"${key}","json":${text}}`),
    'gRPC json_text': (key, { text }) =>
      unary(
        'put',
        PutRequest.create({ keyForm: textKey(key), valueForm: { $case: 'jsonText', value: text } }),
      ),
    'put --json': (key, { text }) => cli('put', key, text, '--json'),
    'rpc Put': (key, { text }) =>
      cli('rpc', 'KeyValueService/Put', `{"text_key":"${key}","json":${text}}`),
    import: (key, { text }) => imported('keys.jsonl', `{"key":"${key}","value":${text}}\n`),
    'update of another member': async (key, { text }) => {
      await http('PUT', `/v1/keys/${key}`, text);
      await target.client.update<object>(key, (value) => ({ ...value, paid: true }));
    },
    'a codec that copies the stored text': async (key, { text }) => {
      await http('PUT', `/v1/keys/source-${key}`, text);
      const view = target.client.view(stored);
      await view.put(key, (await view.get(`source-${key}`)) ?? assert.fail());
    },
  };
}

/** Writers that take JavaScript values, which cannot hold long decimals. */
export function valueWriters({ client, unaryClient }: Target): Record<string, Writer> {
  return {
    put: (key, { value }) => client.put(key, value as object),
    'unary put': (key, { value }) => unaryClient.put(key, value as object, { ifAbsent: true }),
    'json() view': (key, { value }) => client.view(json()).put(key, value),
    putMany: (key, { value }) => client.putMany([[key, value as object]]),
    update: (key, { value }) => client.update(key, () => value as object),
  };
}

/** Readers that return text. */
export function textReaders(target: Target): Record<string, Reader> {
  const { http, firstEvents, cli, unary, stream } = toolsOf(target);
  const connect = (message: object) => envelope(Buffer.from(JSON.stringify(message)));
  const rpc = (method: string, message: object) =>
    http('POST', `${service}/${method}`, JSON.stringify(message));
  const textOf = ({ valueForm, valueIsJson }: GetResponse) => {
    assert.equal(valueIsJson, true);
    return String(valueForm?.value);
  };
  const asText = (key: string) => ({ keyForm: textKey(key), jsonAsText: true });
  const condition = { $case: 'ifVersion', value: otherVersion } as const;
  const valueForm = { $case: 'value', value: 'x' } as const;
  const keys = (key: string) => ({
    keys: { $case: 'prefix', value: key } as const,
    jsonAsText: true,
  });
  return {
    'GET /v1/keys': (key) => http('GET', `/v1/keys/${key}`),
    '/get': (key) => http('GET', `/get?key=${key}`),
    '/v1/watch': (key) => firstEvents('GET', `/v1/watch?key=${key}&current=true`),
    'Get as JSON': (key) => rpc('Get', { textKey: key }),
    'Get as JSON, with jsonAsText': async (key) =>
      JSON.parse(await rpc('Get', { textKey: key, jsonAsText: true })).value,
    'Put as JSON': (key) => rpc('Put', { textKey: key, value: 'x', ifAbsent: true }),
    'Delete as JSON': (key) => rpc('Delete', { textKey: key, ifVersion: otherVersion }),
    'List as JSON': (key) =>
      http('POST', `${service}/List`, connect({ prefix: key }), 'connect+json'),
    'Watch as JSON': (key) =>
      firstEvents(
        'POST',
        `${service}/Watch`,
        connect({ textKey: key, includeCurrent: true }),
        'connect+json',
      ),
    'gRPC Get': async (key) => textOf(await unary('get', GetRequest.create(asText(key)))),
    'gRPC Put': async (key) =>
      textOf(
        (await unary('put', PutRequest.create({ ...asText(key), valueForm, condition }))).current,
      ),
    'gRPC Delete': async (key) =>
      textOf((await unary('delete', DeleteRequest.create({ ...asText(key), condition }))).current),
    'gRPC List': async (key) => textOf(await stream('list', ListRequest.create(keys(key)))),
    'gRPC Watch': async (key) =>
      textOf(await stream('watch', WatchRequest.create({ ...keys(key), includeCurrent: true }))),
    get: (key) => cli('get', key),
    'get -o raw': (key) => cli('get', key, '-o', 'raw'),
    'get -o json': (key) => cli('get', key, '-o', 'json'),
    'list -o raw': (key) => cli('list', key, '-o', 'raw'),
    'list -o json': (key) => cli('list', key, '-o', 'json'),
    watch: (key) => cli('watch', key, '--current', '--limit', '1', '-o', 'json'),
    'put --if-absent': (key) => cli('put', key, 'x', '--if-absent'),
    'delete --if-version': (key) => cli('delete', key, '--if-version', otherVersion, '-o', 'json'),
    'rpc Get': (key) => cli('rpc', 'KeyValueService/Get', `{"text_key":"${key}"}`),
    'rpc List': (key) => cli('rpc', 'KeyValueService/List', `{"prefix":"${key}"}`),
    'a codec': async (key) => Object(await target.client.view(stored).get(key)).text,
  };
}

/** Readers of the typed client, which return the nearest double for a long decimal. */
export function valueReaders({ client, unaryClient }: Target): Record<string, Reader> {
  const first = async (items: AsyncIterable<object>) => {
    for await (const item of items) if ('value' in item) return item.value;
    return undefined;
  };
  const readers: Record<string, (key: string) => Promise<unknown>> = {
    get: (key) => client.get(key),
    'unary get': (key) => unaryClient.get(key),
    'explained getEntry': async (key) => (await client.getEntry(key, { explain: true })).value,
    getMany: (key) => client.getMany([key], { consistent: true }),
    'json() view': (key) => client.view(json()).get(key),
    list: (key) => first(client.list({ prefix: key })),
    watch: (key) => first(client.watch({ key, includeCurrent: true })),
    mirror: async (key) => {
      const mirror = client.mirror(key);
      return mirror.ready.then(() => mirror.get(key)).finally(() => mirror.close());
    },
    'unmet put': async (key) => (await client.put(key, 1, { ifAbsent: true })).current?.value,
    'unmet delete': async (key) =>
      (await unaryClient.delete(key, { ifVersion: otherVersion })).current?.value,
    update: (key) => client.update(key, (value) => Promise.reject(value)).catch((value) => value),
  };
  return Object.fromEntries(
    Object.entries(readers).map(([name, read]) => [
      name,
      async (key: string) => stringifyExact(await read(key)),
    ]),
  );
}

function textKey(value: string) {
  return { $case: 'textKey', value } as const;
}
