/**
 * Changes a key's TTL by rewriting its value with compare-and-set.
 *
 * JSON goes through the node's HTTP API, which carries the stored bytes. Over gRPC it would become a
 * protobuf `Value`, which rounds long integers and loses formatting.
 */
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { isQuorateErrorCode, QuorateError } from '../../base/quorate-error.ts';
import { callMetadata, channelCredentials } from '../../client/transport/credentials.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import type { PlainValue } from '../../client/transport/responses.ts';
import { formatHostPort, parseHost } from '../../model/node-address.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { KeySpelling } from '../../server/config/key-spelling.ts';

/** A key as it was read, and its new TTL. */
export interface Rewrite {
  readonly key: KeySpelling;
  readonly value: PlainValue;
  readonly version: string;
  /** `undefined` removes the TTL. */
  readonly ttlMs: number | undefined;
  readonly timeoutMs: number;
}

/** @returns the new version, or `undefined` if the key has changed. @throws QuorateError */
export async function rewriteWithTtl(
  clock: Clock,
  client: NodeClient,
  rewrite: Rewrite,
): Promise<string | undefined> {
  const { key, value, version, ttlMs, timeoutMs } = rewrite;
  if (value.kind === 'json') return rewriteJson(clock, client, rewrite);
  return (await client.putIf(key, value, version, { ttlMs, timeoutMs })).version;
}

async function rewriteJson(
  clock: Clock,
  client: NodeClient,
  { key, version, ttlMs, timeoutMs }: Rewrite,
): Promise<string | undefined> {
  const path = `/v1/keys/${Buffer.from(key).toString('hex').replace(/../g, '%$&')}`;
  const common = {
    ...callMetadata(client.credentials).toHttp2Headers(),
    'connect-timeout-ms': Math.ceil(timeoutMs),
  };
  const socket = new Socket();
  let session: ClientHttp2Session | undefined;
  // One timeout each for connecting, reading and writing.
  const timer = clock.schedule(3 * timeoutMs, () =>
    (session ?? socket).destroy(new Error('timed out')),
  );
  let mayHaveApplied = false;
  try {
    session = await openSession(socket, client);
    const stored = await send(session, { ...common, ':path': path });
    if (stored?.version !== version) return undefined;
    const put = {
      ':method': 'PUT',
      ':path': ttlMs === undefined ? path : `${path}?ttl=${Math.ceil(ttlMs)}ms`,
      'content-type': 'application/json',
      'if-match': `"${version}"`,
    };
    mayHaveApplied = true;
    return (await send(session, { ...common, ...put }, stored.body))?.version;
  } catch (error: unknown) {
    if (error instanceof QuorateError) throw error;
    throw new QuorateError('CONNECTION_FAILED', {
      ...QuorateError.from(error).details,
      mayHaveApplied,
    });
  } finally {
    timer.cancel();
    (session ?? socket).destroy();
  }
}

/** Connects with the same TLS settings and node verification as the gRPC channel. */
async function openSession(
  socket: Socket,
  { target, credentials }: NodeClient,
): Promise<ClientHttp2Session> {
  const colon = target.lastIndexOf(':');
  const port = Number(target.slice(colon + 1));
  await once(socket.connect(port, parseHost(target.slice(0, colon)) ?? ''), 'connect');
  // The HTTP API accepts any IP address as its host, but only the names that it was configured with.
  const authority = formatHostPort({
    host: credentials.tlsServerName ?? socket.remoteAddress ?? '',
    port,
  });
  const connection = await channelCredentials(credentials, () => undefined)
    ._createSecureConnector({ path: target }, {})
    .connect(socket);
  const origin = `${connection.secure ? 'https' : 'http'}://${authority}`;
  // A session error also fails the open request, which reports it.
  return connect(origin, { createConnection: () => connection.socket }).on(
    'error',
    () => undefined,
  );
}

/** @returns `undefined` if the key is absent or the condition failed. */
async function send(
  session: ClientHttp2Session,
  headers: OutgoingHttpHeaders,
  content?: Buffer,
): Promise<{ readonly version: string; readonly body: Buffer } | undefined> {
  const stream = session.request(headers).end(content);
  let response: IncomingHttpHeaders = {};
  stream.once('response', (received) => {
    response = received;
  });
  const body = await buffer(stream);
  const status = Number(response[':status']);
  if (status < 300 && response.etag) return { version: response.etag.slice(1, -1), body };
  if (!response['content-type']?.startsWith('application/json')) {
    throw new Error('the HTTP API, which JSON values need, did not respond');
  }
  if (status === 404 || status === 412) return undefined;
  const { reason, message, mayHaveApplied } = JSON.parse(body.toString()) as ErrorBody;
  throw new QuorateError(
    isQuorateErrorCode(reason) ? reason : 'INTERNAL',
    { mayHaveApplied },
    message,
  );
}

interface ErrorBody {
  readonly reason: string;
  readonly message: string;
  readonly mayHaveApplied: boolean;
}
