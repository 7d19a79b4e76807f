/** Calls of the HTTP routes, over one persistent HTTP/1.1 connection per caller or one HTTP/2 session. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import type { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import {
  jsonValue,
  keys,
  largeValue,
  longPrefix,
  perCaller,
  random,
  shortPrefix,
  value,
  type Workload,
} from './workload.ts';

interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

type Send = (request: HttpRequest) => Promise<{ status: number | undefined; body: Readable }>;

/** The same calls for both versions of HTTP. */
export function httpWorkloads(address: string) {
  const origin = `http://${address}`;
  return {
    ...prefixed('HTTP/1.1', routeWorkloads(http1(origin))),
    ...prefixed('HTTP/2', routeWorkloads(http2(origin))),
  };
}

function routeWorkloads(send: Send) {
  const open = async (httpRequest: HttpRequest) => {
    const { status = 0, body } = await send(httpRequest);
    assert.ok(status >= 200 && status < 300, `${httpRequest.path} returned ${status}`);
    return body;
  };
  const call = async (httpRequest: HttpRequest) => finished((await open(httpRequest)).resume());
  const get = (path: string) => call({ method: 'GET', path });
  const put = (key: string, body: string, headers = {}) =>
    call({ method: 'PUT', path: `/v1/keys/${key}`, body, headers });
  const json = { 'content-type': 'application/json' };
  const putLarge = (caller: number) => put(`large${caller}`, largeValue);
  const storedLarge = perCaller(putLarge);
  return {
    get: () => get(`/v1/keys/${random.pick(keys)}`),
    put: () => put(random.pick(keys), value),
    delete: () => call({ method: 'DELETE', path: `/v1/keys/deleted/${random.pick(keys)}` }),
    'large put': putLarge,
    'large get': (caller) => storedLarge(caller).then(() => get(`/v1/keys/large${caller}`)),
    'JSON put': (caller) => put(`json${caller}`, JSON.stringify(jsonValue), json),
    'conditional put': (caller) => put(`key${caller}`, value, { 'if-match': '*' }),
    expire: (caller) => call({ method: 'PATCH', path: `/v1/keys/key${caller}?ttl=1h` }),
    increment(caller) {
      const body = JSON.stringify({ textKey: `counter${caller}` });
      const path = '/quorate.v1.KeyValueService/Increment';
      return call({ method: 'POST', path, headers: json, body });
    },
    'short list': (caller) => get(`/v1/keys?prefix=${shortPrefix(caller)}`),
    'long list': (caller) => get(`/v1/keys?prefix=${longPrefix(caller)}&limit=1000`),
    async 'watch opening'(caller) {
      const events = await open({ method: 'GET', path: `/v1/watch?key=key${caller}&current=true` });
      await once(events, 'data');
      events.destroy();
    },
  } satisfies Record<string, Workload>;
}

function http1(origin: string): Send {
  const agent = new Agent({ keepAlive: true });
  return async ({ method, path, headers, body }) => {
    const sent = request(origin + path, { agent, method, headers }).end(body);
    const [response] = await once(sent, 'response');
    return { status: response.statusCode, body: response };
  };
}

function http2(origin: string): Send {
  let session: ClientHttp2Session | undefined;
  let watches = 0;
  return async ({ method, path, headers, body }) => {
    // Leaving a watch resets its stream, and Node.js closes a session after a burst of 1,000 resets.
    // The old session stays open, because closing it would refuse the requests that it has yet to send.
    if (path.startsWith('/v1/watch') && ++watches % 500 === 0) session = undefined;
    if (session === undefined || session.closed) session = connect(origin);
    const allHeaders = { ':method': method, ':path': path, ...headers };
    const stream = session.request(allHeaders, { endStream: body === undefined });
    if (body !== undefined) stream.end(body);
    const [response] = await once(stream, 'response');
    return { status: response[':status'], body: stream };
  };
}

function prefixed<Prefix extends string, Name extends string>(
  prefix: Prefix,
  workloads: Record<Name, Workload>,
) {
  const entries = Object.entries(workloads).map(([name, run]) => [`${prefix} ${name}`, run]);
  return Object.fromEntries(entries) as Record<`${Prefix} ${Name}`, Workload>;
}
