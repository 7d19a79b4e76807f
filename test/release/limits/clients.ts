/**
 * The clients of a probe. All use the first node, so that one node bears the whole load. Floods use
 * plain HTTP/2 without retries or decoding, so that their timings reflect the node alone.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { streamsPerConnectionMax, timeoutMsMax, valueBytesMax } from '../../../src/base/limits.ts';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { QuorateClient } from '../../../src/client/index.ts';
import { NodeClient } from '../../../src/client/transport/node-client.ts';
import { sleep } from '../../../src/runtime/clock.ts';
import { envelope } from '../../../src/server/api/request/envelopes.ts';
import { errorFromWire, statusDetailsKey } from '../../../src/wire/error-status.ts';
import { smallValue, times } from './dataset.ts';
import type { ProbeScope } from './probe.ts';

export interface RawRequest {
  readonly headers: OutgoingHttpHeaders;
  readonly body?: Uint8Array | undefined;
}

interface Encoder<Message> {
  encode(message: Message): { finish(): Uint8Array };
}

export const largeValue = { kind: 'text', text: 'v'.repeat(valueBytesMax) } as const;
/** Longer than the 2 s after which a node with an exhausted quota disconnects a stalled client. */
export const stallMs = 3_000;

export function nodeClient({ cluster, defer }: ProbeScope, node = 0): NodeClient {
  const client = new NodeClient(cluster.addresses[node] ?? '', { timeoutMs: timeoutMsMax });
  defer(() => client.close());
  return client;
}

export async function typedClient({ cluster, defer }: ProbeScope): Promise<QuorateClient> {
  const options = { coordinator: 'n0', timeoutMs: timeoutMsMax };
  const client = await QuorateClient.connect(`quorate://${cluster.addresses.join()}`, options);
  defer(() => client.close());
  return client;
}

export async function openSession({ cluster, defer }: ProbeScope): Promise<ClientHttp2Session> {
  const session = connect(`http://${cluster.addresses[0]}`, { maxSessionMemory: 4_096 });
  defer(() => session.destroy());
  // Streams report the errors of their session.
  session.on('error', () => undefined);
  await once(session, 'remoteSettings');
  return session;
}

export function http(path: string, method = 'GET', body?: Uint8Array, type?: string): RawRequest {
  const timeout = { 'connect-timeout-ms': timeoutMsMax };
  return { headers: { ':method': method, ':path': path, 'content-type': type, ...timeout }, body };
}

export function grpc<Message>(
  method: { readonly path: string },
  type: Encoder<Message>,
  message: NoInfer<Message>,
): RawRequest {
  const headers = { ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc' };
  return {
    headers: { ...headers, 'grpc-timeout': `${timeoutMsMax}m`, te: 'trailers' },
    body: envelope(type.encode(message).finish()),
  };
}

/** Sends a request and reads the whole response. @throws QuorateError */
export async function send(session: ClientHttp2Session, request: RawRequest): Promise<Buffer> {
  const stream = session.request(request.headers, { endStream: false });
  const headers: IncomingHttpHeaders = {};
  for (const event of ['response', 'trailers']) {
    stream.on(event, (received: IncomingHttpHeaders) => Object.assign(headers, received));
  }
  const body = await buffer(stream.end(request.body)).catch((error: unknown) => {
    // gRPC maps this reset to RESOURCE_EXHAUSTED.
    const isRefused = stream.rstCode === constants.NGHTTP2_ENHANCE_YOUR_CALM;
    throw isRefused ? QuorateError.overloaded({}) : error;
  });
  const { ':status': status, 'grpc-status': code, 'grpc-message': text = '' } = headers;
  if (status === undefined) throw new QuorateError('CONNECTION_FAILED');
  if (request.headers['te'] !== undefined && code !== '0') {
    const details = Buffer.from(String(headers[statusDetailsKey] ?? ''), 'base64');
    throw errorFromWire(Number(code), decodeURIComponent(String(text)), details, false);
  }
  if (Number(status) < 300) return body;
  const { reason, message } = JSON.parse(String(body));
  throw new QuorateError(reason, {}, message);
}

/** Sends requests at once, on as few connections as possible. @returns the responses' sizes. */
export async function flood(
  scope: ProbeScope,
  count: number,
  requestAt: (index: number) => RawRequest,
  bytesMin = 0,
): Promise<readonly number[]> {
  const sessionAt = await openSessions(scope, count);
  const requests = times(count, requestAt);
  return scope.attempt(count, async (index) => {
    const { length } = await send(sessionAt(index), requests[index] as RawRequest);
    assert.ok(length >= bytesMin, `a response has ${length} bytes, not ${bytesMin}`);
    return length;
  });
}

/**
 * Sends requests and never reads the responses. Another client must still be served.
 *
 * @param isPartial whether to withhold the last byte of each request.
 */
export async function stall(
  scope: ProbeScope,
  count: number,
  requestAt: (index: number) => RawRequest,
  { isPartial = false, meanwhile = async (): Promise<unknown> => undefined } = {},
): Promise<void> {
  const sessionAt = await openSessions(scope, count);
  const streams = times(count, (index): ClientHttp2Stream => {
    const { headers, body = new Uint8Array() } = requestAt(index);
    const stream = sessionAt(index).request(headers, { endStream: false });
    // The node may reset the stream or disconnect its client.
    stream.on('error', () => undefined);
    if (isPartial) stream.write(body.subarray(0, -1));
    else stream.end(body);
    return stream;
  });
  await meanwhile();
  await sleep(scope.clock, stallMs);
  const client = nodeClient(scope);
  await scope.attempt(1, () => client.put('bystander', smallValue));
  if (isPartial) return;
  const metrics = await scope.attempt(1, async () =>
    send(await openSession(scope), http('/metrics')),
  );
  const hasUnreadBytes = metrics.every((text) =>
    /^quorate_unread_answer_bytes [1-9]/m.test(String(text)),
  );
  const isDisconnected = streams.some(({ destroyed }) => destroyed);
  assert.ok(hasUnreadBytes || isDisconnected, 'the requests left no unread responses on the node');
}

/** Opens enough connections for a number of streams. @returns the connection of each stream. */
export async function openSessions(
  scope: ProbeScope,
  streams: number,
): Promise<(stream: number) => ClientHttp2Session> {
  const count = Math.ceil(streams / streamsPerConnectionMax);
  const sessions = await Promise.all(times(count, () => openSession(scope)));
  return (stream) => sessions[stream % count] as ClientHttp2Session;
}
